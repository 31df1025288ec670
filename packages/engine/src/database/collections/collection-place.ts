import type { Batches } from '../../interface/batches.js'
import type { Store } from '../../interface/store.js'
import type { PageCache } from './page-cache.js'

/**
 * The record operations that collections need. Implemented by a store, or by a wrapper through which a command accesses
 * a store.
 */
export type CollectionRecords = Pick<Store, 'borrow' | 'putFrom' | 'deleteFrom'>

/**
 * The storage context of a collection: where its records are stored, and how its pages are sized and cached. All of a
 * command's work on collections must run inside one `atomic` batch.
 */
export interface CollectionPlace {
  /**
   * Holds each collection's root (head) record, which is stored under the user's key. It may add a prefix to those
   * keys.
   */
  readonly heads: CollectionRecords
  /**
   * Access to the collections' internal records: B-tree pages, and the owner records that map a collection's id back to
   * its key. Unlike `heads`, it must not add a prefix to keys.
   */
  readonly hidden: CollectionRecords
  /** Returns a collection's full key in the store, including any prefix that `heads` adds. */
  storedKey(key: Uint8Array): Uint8Array
  /** Returns 8 random bytes, to be used as a collection's id. */
  newId(): Buffer
  /** Size above which a B-tree page is split, in bytes. Usually `defaultPageBytes`. */
  readonly pageBytes: number
  /**
   * Called whenever B-tree pages are read, changed or written, so that the caller can measure how much work a command
   * does. `count` is the number of pages to charge: 1 if omitted, and more for a large page. The callback may throw to
   * abort a command that takes too long.
   */
  onPage?(count?: number): void
  /**
   * Called before a large collection is written. Returns whether its pages may get redo records, and if so has locked
   * out the releases that cannot read those.
   * @default undefined (whole pages are written)
   */
  admitRedo?(): boolean
  /**
   * Page cache shared between collections, which must then be closed after use.
   * @default undefined (each collection has a private cache)
   */
  readonly cache?: PageCache
  /**
   * Assigns a number to each atomic batch of the store, and reports whether that batch was rolled back. The page cache
   * uses it to avoid serving pages from a rolled-back batch.
   * @default undefined (pages cached by earlier commands are not reused)
   */
  readonly batches?: Batches | undefined
}
