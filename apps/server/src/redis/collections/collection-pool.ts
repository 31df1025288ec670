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

/** Maximum number of closed collections of each type that are kept for reuse. */
const pooledMax = 64
const sharedKeyBytesMax = 128

/** A collection that a command has opened. After it is closed, the object is reused for other keys. */
export class OpenCollection extends Collection {
  database = 0
  /**
   * Whether the collection's root record is in the store. While a `WriteGroup` buffers changes, this may differ from
   * `exists`, which is the state that commands see.
   */
  isStored = false
  /** Whether the collection has changes that a `WriteGroup` has buffered but not yet written. */
  isDirty = false
  /** The number of the last script of its `WriteGroup` that has used the collection. */
  usedBy = 0
  /** Reusable key buffers, indexed by key length. */
  readonly #keys: Buffer[] = []

  /**
   * Opens the collection at a key. The key is copied, because a script's next command overwrites the argument bytes.
   */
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
    // Compare backwards, because keys usually differ at the end.
    for (let i = key.length - 1; i >= 0; i--) if (key[i] !== source[start + i]) return false
    return true
  }
}

/** Pool of reusable `OpenCollection` objects. Also owns the page cache, and shrinks it when no collection is open. */
export class CollectionPool {
  readonly cache: PageCache
  /** Closed collection objects that await reuse, indexed by the `valueTag` of their type. */
  #pooled: OpenCollection[][] = []
  #inUse = 0

  constructor(cache: PageCache) {
    this.cache = cache
  }

  /** Returns a closed collection for the caller to open. The caller must pass it to `close` afterwards. */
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
