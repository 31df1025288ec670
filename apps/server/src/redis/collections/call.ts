import type { CommandStore } from '@caskade/cluster'
import {
  type BorrowedRecord,
  Collection,
  type CollectionPlace,
  type CollectionType,
  collectionTypeOf,
  DamagedCollection,
  LimitError,
} from '@caskade/engine'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { databaseOf, hiddenIn, noteEvent } from '../../keyspace/key-view.js'
import { storedKey } from '../../keyspace/keys.js'
import type { CommandContext } from '../command.js'
import { lookup } from '../command-replies.js'
import { WrongTypeError } from '../record-type.js'
import type { ReplyWriter } from '../reply-writer.js'

/** In a cluster, the other nodes would take a leader for dead that works for much longer. */
const clusterMsMax = 200
/** A command with fewer pages is never stopped: if it is late, the process has waited for a processor. */
const untimedPages = 4096

const eventClasses: Record<CollectionType, string> = { hash: 'h', list: 'l', set: 's', zset: 'z', stream: 't' }

/** One run of a command over collections. It must be inside `atomic` if it writes. */
export class Call implements CollectionPlace {
  readonly context: CommandContext
  readonly args: CommandArguments
  readonly out: ReplyWriter
  readonly heads: CommandStore
  readonly hidden: CommandStore
  #pages = 0
  #startMs = 0

  /** `heads`: shows the database of the keys. */
  constructor(context: CommandContext, args: CommandArguments, out: ReplyWriter, heads = context.store) {
    this.context = context
    this.args = args
    this.out = out
    this.heads = heads
    this.hidden = hiddenIn(heads)
  }

  get pageBytes(): number {
    return this.context.collections.pageBytes
  }

  storedKey(key: Uint8Array): Uint8Array {
    return storedKey(databaseOf(this.heads), key)
  }

  newId(): Buffer {
    return this.context.collections.newId()
  }

  onPage(): void {
    if (++this.#pages % 64 !== 0 || this.context.partition === undefined) return
    this.#startMs ||= performance.now()
    if (this.#pages > untimedPages && performance.now() - this.#startMs > clusterMsMax)
      throw new LimitError(
        `The command has changed nothing: it did not end within ${clusterMsMax} ms. Work in smaller parts, with HSCAN, SSCAN, ZSCAN, ranges or LIMIT`,
      )
  }

  /** The collection under the key in this argument. It is empty if there is none. Counts a hit or a miss. */
  read(index: number, type: CollectionType): Collection {
    return this.of(this.args.view(index), type, lookup(this.context, this.args, index))
  }

  /** The same for a command that changes it. */
  open(index: number, type: CollectionType): Collection {
    const key = this.args.view(index)
    return this.of(key, type, this.heads.borrow(key, 0, key.length))
  }

  /** `record`: the one that the key has. */
  of(key: Uint8Array, type: CollectionType, record: BorrowedRecord | undefined): Collection {
    if (record !== undefined && collectionTypeOf(record.tag) !== type) throw new WrongTypeError()
    return new Collection(this, key, type, record)
  }

  /** Writes the changes, which have these keyspace events. */
  save(collection: Collection, ...events: string[]): void {
    const { exists, key, type } = collection
    if (!exists && (collection.size > 0 || type === 'stream')) this.context.collections.admit()
    collection.save()
    for (const event of events) noteEvent(this.heads, eventClasses[type], event, key)
    if (exists && !collection.exists) noteEvent(this.heads, 'g', 'del', key)
  }

  /** Makes what `fill` adds the whole content of a key, which may have any type. Returns the size. */
  replace(index: number, type: CollectionType, event: string, fill: (collection: Collection) => void): number {
    const key = this.args.view(index)
    const collection = new Collection(this, key, type, undefined)
    fill(collection)
    const old = this.heads.borrow(key, 0, key.length)
    if (old !== undefined) this.dropPages(key, old)
    collection.exists = old !== undefined
    if (collection.size === 0) this.save(collection)
    else {
      this.context.collections.admit()
      this.save(collection, event)
    }
    return collection.size
  }

  /** Call it before the record of a key is deleted or replaced. */
  dropPages(key: Uint8Array, record: BorrowedRecord): void {
    const type = collectionTypeOf(record.tag)
    try {
      if (type === undefined || new Collection(this, key, type, record).deletePages()) return
    } catch (error) {
      // It must be possible to delete a damaged collection.
      if (!(error instanceof DamagedCollection)) throw error
    }
    this.context.collections.noteGarbage()
  }
}
