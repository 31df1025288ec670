import type { CommandStore } from '@caskade/cluster'
import {
  type BorrowedRecord,
  type Collection,
  type CollectionPlace,
  type CollectionType,
  collectionTypeOf,
  DamagedCollection,
  type Members,
  withShortLivedPages,
} from '@caskade/engine'
import { type Batches, type PageCache, pageNotLoaded } from '@caskade/engine/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { loadedKeysMax } from '../../../keyspace/key-loading.js'
import { databaseOf, hiddenViewOf, recordEvent } from '../../../keyspace/key-view.js'
import { storedKey } from '../../../keyspace/keys.js'
import type { CollectionDeps } from '../../collections/collection-deps.js'
import type { OpenCollection } from '../../collections/collection-pool.js'
import type { CommandContext } from '../../command-context.js'
import { WrongTypeError } from '../../record-type.js'
import type { ReplyWriter } from '../../reply-writer.js'
import { indexesFrom } from './arguments.js'

const eventClasses: Record<CollectionType, string> = { hash: 'h', list: 'l', set: 's', zset: 'z', stream: 't' }

/** How many commands run outside of a group, and their collections. RESTORE runs others within itself. */
let nestingDepth = 0
const opened: OpenCollection[] = []

/** One run of a command over collections. It can open them only inside one of the `run` methods. */
export class CollectionCall implements CollectionPlace {
  readonly context: CommandContext
  readonly args: CommandArguments
  readonly out: ReplyWriter
  readonly heads: CommandStore
  readonly deps: CollectionDeps
  #hidden: CommandStore | undefined
  #isInGroup = false

  /** `heads`: shows the database of the keys. */
  constructor(context: CommandContext, args: CommandArguments, out: ReplyWriter, heads = context.store) {
    this.context = context
    this.args = args
    this.out = out
    this.heads = heads
    this.deps = context.collections
  }

  runAtomically(body: (call: CollectionCall) => void): void {
    this.heads.atomic(() => this.run(body))
  }

  /** For a command that only reads. */
  run(body: (call: CollectionCall) => void): void {
    const { length } = opened
    nestingDepth++
    try {
      withShortLivedPages(body, this)
    } finally {
      nestingDepth--
      if (length === 0) this.cache.endCommand()
      while (opened.length > length) this.deps.pool.close(opened.pop()!)
    }
  }

  get mayJoinGroup(): boolean {
    return this.deps.group.isOpen && nestingDepth === 0
  }

  /** Its changes stay in the write group. */
  runInGroup(body: (call: CollectionCall) => void): void {
    const { cache, group } = this.deps
    const { changes } = cache
    this.#isInGroup = true
    try {
      withShortLivedPages(body, this)
    } catch (error) {
      if (cache.changes !== changes) group.fail(error)
      throw error
    } finally {
      cache.endCommand()
    }
  }

  // The place of its collections

  get hidden(): CommandStore {
    this.#hidden ??= hiddenViewOf(this.heads)
    return this.#hidden
  }

  get pageBytes(): number {
    return this.deps.pageBytes
  }

  get cache(): PageCache {
    return this.deps.cache
  }

  get batches(): Batches | undefined {
    return this.heads.batches
  }

  storedKey(key: Uint8Array): Uint8Array {
    const database = databaseOf(this.heads)
    return database === 0 ? key : storedKey(database, key)
  }

  newId(): Buffer {
    return this.deps.newId()
  }

  onPage(count = 1): void {
    if (this.context.partition !== undefined) this.deps.budget?.add(count, this.args.count)
  }

  /** Call it before work on so many members that uses no pages. */
  expectMembers(members: number): void {
    if (this.context.partition !== undefined) this.deps.budget?.expectMembers(members)
  }

  /** A command that waits for a page must choose the same members when it runs again. */
  get random(): () => number {
    const { cache, random } = this.deps
    return cache.loads.mayWait ? cache.loads.repeatableRandom(this.args.texts(0).join(), random) : random
  }

  // Opening

  /** The collection under the key in this argument. It is empty if there is none. Counts a hit or a miss. */
  read(index: number, type: CollectionType): Collection {
    const { counters } = this.context
    const collection = this.#open(index, type)
    if (collection?.exists === false) counters.keyspaceMisses++
    else counters.keyspaceHits++
    return collection ?? wrongType()
  }

  /** The same for a command that changes it. */
  open(index: number, type: CollectionType): Collection {
    return this.#open(index, type) ?? wrongType()
  }

  /** `undefined`: the key has another type. */
  #open(index: number, type: CollectionType): Collection | undefined {
    const { bytes } = this.args
    const start = this.args.start(index)
    const end = this.args.end(index)
    const cached = this.#isInGroup ? this.deps.group.find(databaseOf(this.heads), bytes, start, end) : undefined
    if (cached === undefined) {
      const record = this.heads.borrow(bytes, start, end)
      const isOther = record !== undefined && collectionTypeOf(record.tag) !== type
      return isOther ? undefined : this.#take(bytes, start, end, type, record)
    }
    const hasExpired = cached.expiresAt !== 0 && cached.expiresAt <= this.context.clock()
    const isUnused = !cached.isDirty && cached.type === type
    if (cached.exists ? hasExpired : !isUnused) return this.#take(bytes, start, end, type, undefined)
    cached.place = this
    return cached.type === type ? cached : undefined
  }

  /** Not in a group. `record`: the one that the key has. */
  openRecord(key: Uint8Array, type: CollectionType, record: BorrowedRecord | undefined): Collection {
    if (record !== undefined && collectionTypeOf(record.tag) !== type) wrongType()
    return this.#take(key, 0, key.length, type, record)
  }

  #take(
    key: Uint8Array,
    start: number,
    end: number,
    type: CollectionType,
    record: BorrowedRecord | undefined,
  ): Collection {
    const { pool, group } = this.deps
    this.expectMembers(this.args.count >> 1)
    const collection = pool.acquire(this, type)
    try {
      collection.openKey(this, key, start, end, record)
    } catch (error) {
      pool.close(collection)
      throw error
    }
    collection.database = databaseOf(this.heads)
    if (this.#isInGroup) group.add(collection)
    else opened.push(collection)
    return collection
  }

  /** For a command that opens very many, one after another. */
  closeLast(): void {
    this.deps.pool.close(opened.pop()!)
  }

  /** Of a command over very many keys. Those that are missing or repeated share their collection. `pool` reads one. */
  readAll(first: number, count: number, open: (index: number) => Collection): Collection[] {
    const byKey = new Map<string | undefined, Collection>()
    return indexesFrom(first, count).map((index) => {
      const collection = open(index)
      const name = collection.exists ? this.args.text(index) : undefined
      if (byKey.has(name)) this.closeLast()
      else byKey.set(name, collection)
      return byKey.get(name)!
    })
  }

  /** `Members.find` for this argument. */
  find(members: Members, index: number): boolean {
    return members.find(this.args.bytes, this.args.start(index), this.args.end(index))
  }

  /** If pages of the members in every `step`th argument are on disk, the request waits for all of them together. */
  loadMembers(members: Members, first: number, step = 1): void {
    const { args } = this
    const { loads } = this.cache
    if (!loads.mayWait || first + step >= args.count) return
    const { searches } = loads
    for (let i = first; i < Math.min(args.count, first + step * loadedKeysMax); i += step) {
      try {
        this.find(members, i)
      } catch (error) {
        if (error !== pageNotLoaded) throw error
      }
      loads.searches = searches
    }
    loads.throwIfWaiting()
  }

  // Saving

  /** Writes the changes, which have these keyspace events. */
  save(collection: Collection, event?: string, secondEvent?: string): void {
    const { exists, key, type } = collection
    const remains = collection.size > 0 || type === 'stream'
    this.cache.changes++
    if (!exists && remains) this.deps.admit()
    if (collection.leaveRemovedPages()) this.deps.reportGarbage()
    // Each owner applies the deletions in one turn.
    this.expectMembers(3 * collection.removedPages)
    if (this.#isInGroup) {
      const grouped = collection as OpenCollection
      grouped.isDirty ||= exists || remains
      grouped.exists = remains
      return
    }
    collection.save()
    if (event !== undefined) recordEvent(this.heads, eventClasses[type], event, key)
    if (secondEvent !== undefined) recordEvent(this.heads, eventClasses[type], secondEvent, key)
    if (exists && !remains) recordEvent(this.heads, 'g', 'del', key)
  }

  /** Makes what `fill` adds the whole content of a key, which may have any type. Returns the size. Not in a group. */
  replace(index: number, type: CollectionType, event: string, fill: (collection: Collection) => void): number {
    const key = this.args.view(index)
    const collection = this.openRecord(key, type, undefined)
    fill(collection)
    const old = this.heads.borrow(key, 0, key.length)
    if (old !== undefined) this.dropPages(key, old)
    collection.exists = old !== undefined
    if (collection.size === 0) this.save(collection)
    else {
      this.deps.admit()
      this.save(collection, event)
    }
    return collection.size
  }

  /** Call it before the record of a key is deleted or replaced. */
  dropPages(key: Uint8Array, record: BorrowedRecord): void {
    const type = collectionTypeOf(record.tag)
    try {
      if (type === undefined || this.openRecord(key, type, record).deletePages()) return
    } catch (error) {
      // It must be possible to delete a damaged collection.
      if (!(error instanceof DamagedCollection)) throw error
    }
    this.deps.reportGarbage()
  }
}

function wrongType(): never {
  throw new WrongTypeError()
}
