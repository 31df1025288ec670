import type { Batches } from '../../batches.js'
import type { Store } from '../../store.js'
import type { PageCache } from './page-cache.js'

/** A store, or what a command sees of it. */
export type CollectionRecords = Pick<Store, 'borrow' | 'putFrom' | 'deleteFrom'>

/** Where collections are. All that a command does with them must be inside one `atomic`. */
export interface CollectionPlace {
  /** Has the heads. It may add a prefix to their keys. */
  readonly heads: CollectionRecords
  /** Has the pages and the owner records, under their own keys. */
  readonly hidden: CollectionRecords
  /** The key of a head, as `hidden` would have it. */
  storedKey(key: Uint8Array): Uint8Array
  /** Returns 8 random bytes. */
  newId(): Buffer
  readonly pageBytes: number
  /** Is called for each page that is read, changed or written. A long one counts for several. It may throw, to end a command that takes too long. */
  onPage?(count?: number): void
  /** Its collections must be closed after use. Absent: each has memory of its own. */
  readonly cache?: PageCache
  /** Those of the store. Absent: pages of earlier commands are not used. */
  readonly batches?: Batches | undefined
}
