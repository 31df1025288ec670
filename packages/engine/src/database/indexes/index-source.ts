import type { Catalog } from '../../catalog.js'
import type { Entry } from '../../store.js'
import type { IndexWork } from './index-writes.js'

export interface IndexPageRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array | undefined
  readonly after?: Uint8Array | undefined
  readonly reverse?: boolean | undefined
  /** Absent: as many as one step of the background should have. */
  readonly limit?: number
  /** For entries of an index: each has its own key, and all else from its record. Otherwise only keys are listed. */
  readonly withRecords?: boolean
}

export interface IndexSourcePage {
  /** There may be none, although others follow. */
  readonly entries: Entry[]
  /** The next page begins after it. `undefined`: nothing follows. */
  readonly last: Uint8Array | undefined
  /** With `withRecords`: no record has changed since its entry was read. */
  readonly isOfOneMoment?: boolean
}

/** What indexes need of a store alone, or of a cluster. */
export interface IndexSource {
  readonly catalog: Catalog | undefined
  /** Throws if this database cannot have indexes now. */
  admit(): void
  change(edit: (catalog: Catalog) => Catalog): Promise<void>
  list(range: IndexPageRange): Promise<IndexSourcePage>
  /** Calls `workOnIndex` for all keys, and resolves to what it has found. */
  work(work: IndexWork): Promise<Uint8Array[]>
  /** Deletes entries of indexes that are no longer kept up. */
  remove(range: { readonly gte: Uint8Array; readonly lt: Uint8Array }): Promise<void>
  /** Resolves when all later writes follow the present catalog, and listings have all earlier ones. */
  announce(): Promise<void>
  /** Resolves when no crash can take back the work so far. */
  sync(): Promise<void>
  /** The pause after a step of the background that has taken so long. */
  pause(workedMs: number): Promise<void>
}
