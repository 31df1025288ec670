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

/**
 * Nesting depth of the commands running outside a `WriteGroup`. It exceeds 1 when RESTORE runs other commands. `opened`
 * holds the collections of all these commands.
 */
let nestingDepth = 0
const opened: OpenCollection[] = []

/**
 * One execution of a command on a collection (hash, list, set, sorted set or stream). Holds the command's context,
 * arguments and reply writer, and gives its collections access to the store.
 *
 * `keyCommand` creates an instance for each command, as do keyspace commands such as DEL and RENAME. Collections may be
 * opened only inside `run`, `runAtomically` or `runInGroup`. The collection objects are pooled, and are released when
 * the command ends. If a `WriteGroup` buffers the command's writes, they are released when it writes them.
 */
export class CollectionCall implements CollectionPlace {
  readonly context: CommandContext
  readonly args: CommandArguments
  readonly out: ReplyWriter
  readonly heads: CommandStore
  readonly deps: CollectionDeps
  #hidden: CommandStore | undefined
  #isInGroup = false

  /**
   * `heads` is the Redis database in which to open collections. It holds each collection's root record, which is stored
   * under the collection's own key.
   */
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

  /**
   * Runs `body` and then closes the collections that it opened. Commands that write must use `runAtomically` instead.
   */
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

  /**
   * Runs `body` in the open `WriteGroup`, which buffers the changes of consecutive commands. If this command throws
   * after changing a collection, the entire group fails.
   */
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

  // Implementation of `CollectionPlace`, through which collections access the store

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

  admitRedo(): boolean {
    return this.deps.admitRedo()
  }

  onPage(count = 1): void {
    if (this.context.partition !== undefined) this.deps.budget?.add(count, this.args.count)
  }

  /**
   * Announces that the command will process `members` collection members in memory. A leader limits the work that a
   * command does on its event loop, but otherwise counts only B-tree page accesses. If the limit would be exceeded,
   * this may throw, so that the command is offloaded to a worker thread.
   */
  expectMembers(members: number): void {
    if (this.context.partition !== undefined) this.deps.budget?.expectMembers(members)
  }

  /**
   * The command's random number source. If the command may be rerun after waiting for a B-tree page from disk, the
   * source is repeatable, so that the rerun picks the same members.
   */
  get random(): () => number {
    const { cache, random } = this.deps
    return cache.loads.mayWait ? cache.loads.repeatableRandom(this.args.texts(0).join(), random) : random
  }

  // Methods that open collections and look up their members

  /**
   * Opens the collection at the key in argument `index` for reading, and counts a keyspace hit or miss. A missing key
   * gives an empty collection.
   */
  read(index: number, type: CollectionType): Collection {
    const { counters } = this.context
    const collection = this.#open(index, type)
    if (collection?.exists === false) counters.keyspaceMisses++
    else counters.keyspaceHits++
    return collection ?? wrongType()
  }

  /**
   * Opens the collection at the key in argument `index` for writing, without counting a hit or miss. A missing key
   * gives an empty collection.
   */
  open(index: number, type: CollectionType): Collection {
    return this.#open(index, type) ?? wrongType()
  }

  /** Opens a collection, or returns `undefined` if the key holds another type. */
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

  /**
   * Opens a collection from `record`, the key's current record. Must not be called by a command whose writes are
   * buffered in a `WriteGroup` (see `runInGroup`).
   */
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

  /** Closes the most recently opened collection early, for commands that open many collections in sequence. */
  closeLast(): void {
    this.deps.pool.close(opened.pop()!)
  }

  /**
   * Opens the collections in `count` key arguments, starting at argument `first`. There may be very many keys, so a
   * repeated key reuses one collection object, and all missing keys share one empty collection.
   */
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

  /** Calls `Members.find` with the member in argument `index`. */
  find(members: Members, index: number): boolean {
    return members.find(this.args.bytes, this.args.start(index), this.args.end(index))
  }

  /**
   * Prefetches the B-tree pages for the members in every `step`th argument, so that their disk reads run concurrently.
   */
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

  // Methods that save, replace or delete collections

  /**
   * Saves the collection's changes, and records the given keyspace events. In a `WriteGroup`, only marks the collection
   * as dirty, so that the group writes it later.
   */
  save(collection: Collection, event?: string, secondEvent?: string): void {
    const { exists, key, type } = collection
    const remains = collection.size > 0 || type === 'stream'
    this.cache.changes++
    if (!exists && remains) this.deps.admit()
    if (collection.leaveRemovedPages()) this.deps.reportGarbage()
    // A leader limits the work that one command may do on its event loop. Count the deleted B-tree pages towards that
    // limit, because each replica must apply all the deletions in one event loop turn.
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

  /**
   * Replaces the value of a key, whatever its type, with a new collection that `fill` populates. Returns the new size.
   * Must not be called while the command runs in a `WriteGroup`.
   */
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

  /**
   * Deletes the B-tree pages of the collection in `record`, if it holds one. The pages of a large or corrupt collection
   * are left to a background task instead. Call this before deleting or replacing a key's record.
   */
  dropPages(key: Uint8Array, record: BorrowedRecord): void {
    const type = collectionTypeOf(record.tag)
    try {
      if (type === undefined || this.openRecord(key, type, record).deletePages()) return
    } catch (error) {
      // Ignore corruption, so that a corrupt collection can still be deleted.
      if (!(error instanceof DamagedCollection)) throw error
    }
    this.deps.reportGarbage()
  }
}

function wrongType(): never {
  throw new WrongTypeError()
}
