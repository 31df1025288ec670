import type { CommandStore } from '@caskade/cluster'
import { noPage, type Store } from '@caskade/engine'
import { baseStoreOf } from '../../keyspace/key-view.js'
import type { CollectionPool, OpenCollection } from './collection-pool.js'

/** A `WriteGroup` is full when it holds this many collections, or its buffered changes exceed `changedBytesMax`. */
const collectionsMax = 32
const changedBytesMax = 256 << 10

/**
 * Whether consecutive commands may coalesce their writes in a `WriteGroup`. They may not while the change history
 * (change log) or keyspace notifications are enabled, because both must see each command's writes separately.
 */
export function mayGroup(
  { notifications }: { readonly notifications: { readonly isOn: boolean } },
  store: CommandStore,
): boolean {
  const base: Partial<Store> & { hasHistory?: boolean } = baseStoreOf(store)
  if (base.batches === undefined || notifications.isOn) return false
  return !(base.hasHistory ?? base.catalog?.value?.history !== undefined)
}

/**
 * Coalesces the writes of consecutive collection commands: docs/internals/engine/collections.md#write-groups.
 *
 * Collections stay open from one command to the next, so each changed B-tree page and root record is written only once.
 * `PipelineGroup` and scripts use the group. Only commands with `joinsGroup` see its changes before they are written. A
 * group must begin and end within one event loop callback.
 */
export class WriteGroup {
  isOpen = false
  readonly #pool: CollectionPool
  /** The open collections, oldest first. A key that was emptied and filled again appears more than once. */
  readonly #collections: OpenCollection[] = []
  #failure: unknown
  /** The number of the running script. */
  #script = 0

  constructor(pool: CollectionPool) {
    this.#pool = pool
  }

  begin(): void {
    this.isOpen = true
    this.#script = 0
    this.#pool.cache.changedBytes = 0
  }

  /** Ends the group, and discards the changes that have not been written. */
  end(): void {
    this.#closeAll()
    this.isOpen = false
    this.#failure = undefined
  }

  #closeAll(): void {
    while (this.#collections.length > 0) this.#pool.close(this.#collections.pop()!)
    this.#pool.cache.changedBytes = 0
  }

  get isFull(): boolean {
    return this.#collections.length >= collectionsMax || this.#pool.cache.changedBytes > changedBytesMax
  }

  add(collection: OpenCollection): void {
    collection.usedBy = this.#script
    this.#collections.push(collection)
  }

  find(database: number, source: Uint8Array, start: number, end: number): OpenCollection | undefined {
    for (let i = this.#collections.length - 1; i >= 0; i--) {
      const collection = this.#collections[i]!
      if (collection.database !== database || !collection.hasKey(source, start, end)) continue
      collection.usedBy = this.#script
      return collection
    }
    return undefined
  }

  /**
   * Fails the group after a command has thrown in the middle of a change. The partial change cannot be separated from
   * earlier ones, so `write` throws the same error.
   */
  fail(error: unknown): void {
    this.#failure ??= error
    this.#closeAll()
  }

  /**
   * Writes all changed collections. Call inside `atomic`. If this throws, the caller must roll back all commands of the
   * group.
   */
  readonly write = (): void => {
    if (this.#failure !== undefined) throw this.#failure
    for (let i = 0; i < this.#collections.length; i++) this.#write(this.#collections[i]!)
    this.#closeAll()
  }

  #write(collection: OpenCollection): void {
    if (!collection.isDirty) return
    const { key, place, tag, exists, isStored } = collection
    // If the collection was created and emptied again while its writes were buffered, write its root record anyway, so
    // that WATCH sees a change.
    if (!exists && !isStored) place.heads.putFrom(key, 0, key.length, noPage, 0, 0, 0, tag, 0)
    collection.exists = true
    collection.save()
  }

  /**
   * Runs a script with its collection changes buffered in this group, and then writes them. Call inside `atomic` if the
   * script may write.
   */
  runScript(script: () => void): void {
    this.begin()
    try {
      script()
      this.write()
    } finally {
      this.end()
    }
  }

  /**
   * Call after each of several scripts that share the group. Writes the collections that the last two have not used,
   * such as the hash of a job, so that those which all of them use stay open.
   */
  endScript(): void {
    if (!this.hasUnwritten()) return
    const collections = this.#collections
    for (let i = 0; i < collections.length; i++) if (collections[i]!.usedBy < this.#script - 1) this.#writeAt(i--)
    this.#script++
  }

  /** Whether any collection is waiting to be written. Throws if the group has failed. */
  hasUnwritten(): boolean {
    if (this.#failure !== undefined) throw this.#failure
    return this.#collections.length > 0
  }

  /** Writes the collections with this key, in any database. */
  writeKey(source: Uint8Array, start: number, end: number): void {
    const collections = this.#collections
    for (let i = 0; i < collections.length; i++) if (collections[i]!.hasKey(source, start, end)) this.#writeAt(i--)
  }

  #writeAt(index: number): void {
    const collections = this.#collections
    const collection = collections[index]!
    this.#write(collection)
    // Unlike `splice`, this allocates nothing.
    for (let i = index + 1; i < collections.length; i++) collections[i - 1] = collections[i]!
    collections.pop()
    this.#pool.close(collection)
  }
}
