import type { CommandStore } from '@caskade/cluster'
import { noPage, type Store } from '@caskade/engine'
import { baseStoreOf } from '../../keyspace/key-view.js'
import type { CollectionPool, OpenCollection } from './collection-pool.js'

/** A group is full with so many collections, or so many changed bytes. */
const collectionsMax = 32
const changedBytesMax = 256 << 10

/** The history has one change for each write, and keyspace events come from the writes too. */
export function mayGroup(
  { notifications }: { readonly notifications: { readonly isOn: boolean } },
  store: CommandStore,
): boolean {
  const base: Partial<Store> & { hasHistory?: boolean } = baseStoreOf(store)
  if (base.batches === undefined || notifications.isOn) return false
  return !(base.hasHistory ?? base.catalog?.value?.history !== undefined)
}

/**
 * Keeps collections open from one command to the next, so that each changed page and head is written once:
 * docs/engine/collections.md#write-groups. Only commands with `joinsGroup` see its changes before they are written. It must end
 * in the event in which it has begun.
 */
export class WriteGroup {
  isOpen = false
  readonly #pool: CollectionPool
  /** The oldest first. A key that was emptied and filled again has several. */
  readonly #collections: OpenCollection[] = []
  #failure: unknown

  constructor(pool: CollectionPool) {
    this.#pool = pool
  }

  begin(): void {
    this.isOpen = true
    this.#pool.cache.changedBytes = 0
  }

  /** What is not written by now is dropped. */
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
    this.#collections.push(collection)
  }

  find(database: number, source: Uint8Array, start: number, end: number): OpenCollection | undefined {
    for (let i = this.#collections.length - 1; i >= 0; i--) {
      const collection = this.#collections[i]!
      if (collection.database === database && collection.hasKey(source, start, end)) return collection
    }
    return undefined
  }

  /** A command has failed in the middle of a change, which cannot be told from those before it. So `write` throws the error too. */
  fail(error: unknown): void {
    this.#failure ??= error
    this.#closeAll()
  }

  /** Call it inside `atomic`. If it throws, all commands of the group must be undone. */
  readonly write = (): void => {
    if (this.#failure !== undefined) throw this.#failure
    for (let i = 0; i < this.#collections.length; i++) this.#write(this.#collections[i]!)
    this.#closeAll()
  }

  #write(collection: OpenCollection): void {
    if (!collection.isDirty) return
    const { key, place, tag, exists, isStored } = collection
    // It was created and emptied again, which a WATCH of the key must notice.
    if (!exists && !isStored) place.heads.putFrom(key, 0, key.length, noPage, 0, 0, 0, tag, 0)
    collection.exists = true
    collection.save()
  }

  /** Runs a script with a group, and writes that. Inside `atomic` if the script may write. */
  runScript(script: () => void): void {
    this.begin()
    try {
      script()
      this.write()
    } finally {
      this.end()
    }
  }

  /** Whether collections wait to be written. Throws if an earlier write of the group has failed. */
  hasUnwritten(): boolean {
    if (this.#failure !== undefined) throw this.#failure
    return this.#collections.length > 0
  }

  /** Writes the collections with this key, in any database. */
  writeKey(source: Uint8Array, start: number, end: number): void {
    const collections = this.#collections
    for (let i = 0; i < collections.length; i++) {
      const collection = collections[i]!
      if (!collection.hasKey(source, start, end)) continue
      this.#write(collection)
      collections.splice(i--, 1)
      this.#pool.close(collection)
    }
  }
}
