import {
  type BorrowedRecord,
  Collection,
  type CollectionPlace,
  type CollectionType,
  copyBytes,
  noPage,
  valueTag,
} from '@caskade/engine'
import type { PageCache } from '@caskade/engine/internal'

/** So many closed ones of each type are kept for later commands. */
const pooledMax = 64
const sharedKeyBytesMax = 128

/** A collection that a command has opened. The object serves other keys after it is closed. */
export class OpenCollection extends Collection {
  database = 0
  /** Whether the store has its head. In a group, `exists` tells what commands see. */
  isStored = false
  /** A command of the group has changed it. */
  isDirty = false
  /** Memory for keys, by their length. */
  readonly #keys: Buffer[] = []

  /** It keeps a copy of the key: the arguments of a script's next command take the place of these. */
  openKey(
    place: CollectionPlace,
    source: Uint8Array,
    start: number,
    end: number,
    record: BorrowedRecord | undefined,
  ): void {
    const length = end - start
    if (length <= sharedKeyBytesMax) this.#keys[length] ??= Buffer.alloc(length)
    const key = length <= sharedKeyBytesMax ? this.#keys[length]! : Buffer.allocUnsafe(length)
    copyBytes(source, start, end, key, 0)
    this.isStored = record !== undefined
    this.isDirty = false
    this.open(place, key, record)
  }

  hasKey(source: Uint8Array, start: number, end: number): boolean {
    const { key } = this
    if (key.length !== end - start) return false
    // Keys mostly differ at their end.
    for (let i = key.length - 1; i >= 0; i--) if (key[i] !== source[start + i]) return false
    return true
  }
}

/** Lends collections to commands, and owns the cache of their pages. */
export class CollectionPool {
  readonly cache: PageCache
  /** By tag. */
  #pooled: OpenCollection[][] = []
  #inUse = 0

  constructor(cache: PageCache) {
    this.cache = cache
  }

  /** A closed one. `close` must follow. */
  acquire(place: CollectionPlace, type: CollectionType): OpenCollection {
    const collection = this.#pooled[valueTag[type]]?.pop() ?? new OpenCollection(place, noPage, type, undefined)
    this.#inUse++
    return collection
  }

  close(collection: OpenCollection): void {
    collection.close()
    this.#pooled[collection.tag] ??= []
    const pooled = this.#pooled[collection.tag]!
    if (pooled.length < pooledMax) pooled.push(collection)
    if (--this.#inUse === 0 && this.cache.shrink()) this.#pooled = []
  }
}
