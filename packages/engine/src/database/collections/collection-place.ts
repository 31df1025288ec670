import type { Batches } from '../../batches.js'
import type { Store } from '../../store.js'
import type { PageCache } from './page-cache.js'

/** The record operations that collections need. Implemented by a store, or by a command's view of a store. */
export type CollectionRecords = Pick<Store, 'borrow' | 'putFrom' | 'deleteFrom'>

/**
 * The storage context of a collection: where its records are stored, and how its pages are sized and cached. All of a
 * command's work on collections must run inside one `atomic` batch.
 */
export interface CollectionPlace {
  /** Holds the head records, which are stored under the users' keys. It may add a prefix to those keys. */
  readonly heads: CollectionRecords
  /**
   * Holds the pages, and the owner records that point from a collection's id back to its key. It must use their keys
   * unchanged.
   */
  readonly hidden: CollectionRecords
  /** Returns a head's full key in the store, including any prefix that `heads` adds. */
  storedKey(key: Uint8Array): Uint8Array
  /** Returns 8 random bytes, to be used as a collection's id. */
  newId(): Buffer
  /** Size above which a page is split, in bytes. Usually `defaultPageBytes`. */
  readonly pageBytes: number
  /**
   * Called as pages are read, changed or written, so that the caller can meter the work. `count` is the work in pages:
   * 1 if omitted, and more for a large page. The callback may throw to abort a command that takes too long.
   */
  onPage?(count?: number): void
  /**
   * Page cache shared between collections, which must then be closed after use.
   * @default undefined (each collection has a private cache)
   */
  readonly cache?: PageCache
  /**
   * The store's batch counter, through which the cache detects rolled-back writes.
   * @default undefined (pages cached by earlier commands are not reused)
   */
  readonly batches?: Batches | undefined
}
