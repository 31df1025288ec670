import type { Catalog, CatalogIndex } from '../catalog.js'
import type { Runtime } from '../runtime.js'
import type { Entry, Store } from '../store.js'
import type { TaskRound, Tasks } from './tasks.js'

/** A page with values ends with the record that reaches so many bytes. */
export const pageBytesMax = 1 << 20

export interface PageRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array | undefined
  readonly after?: Uint8Array | undefined
  readonly reverse?: boolean | undefined
  /** Absent: as many as one step of the background should have. */
  readonly limit?: number
  /** For entries of an index: each has its own key, and all else from its record. Otherwise only keys are listed. */
  readonly withRecords?: boolean
  /** For a sample of other records: each has its value. */
  readonly withValues?: boolean
  /** All keys of the range have the slot of `gte`, so only one leader is asked. */
  readonly isInOneSlot?: boolean
}

export interface Page {
  /** There may be none, although others follow. */
  readonly entries: Entry[]
  /** The next page begins after it. `undefined`: nothing follows. */
  readonly last: Uint8Array | undefined
  /** With `withRecords`: no record has changed since its entry was read. */
  readonly isOfOneMoment?: boolean
}

/**
 * - `add`: writes the entries of these records.
 * - `find-missing`: tells which of these records lack an entry.
 * - `find-extra`: tells the records of those entries that should not exist.
 * - `remove`: deletes these entries.
 */
export type IndexWork =
  | {
      readonly action: 'add' | 'find-missing' | 'find-extra'
      readonly index: CatalogIndex
      readonly keys: readonly Uint8Array[]
    }
  | { readonly action: 'remove'; readonly index?: undefined; readonly keys: readonly Uint8Array[] }

/** One step of removing the hidden records of a collection that has no head any more. */
export interface GarbageStep {
  readonly ownerKey: Uint8Array
  /** Of the owner record, as the first step has returned it. 0: this is the first step. */
  readonly version: number
  /** Pages, or the owner record. */
  readonly deleted: readonly Uint8Array[]
}

export interface BuildProgress {
  /** Number of records since the previous report. */
  readonly count: number
  /** All records up to this key have their entries. `undefined`: the index is complete. */
  readonly last: Uint8Array | undefined
}

export type CatalogEdit = (catalog: Catalog) => Catalog

/** What the features need of a database, be it a directory or a cluster. Puts and gets do not pass it. */
export interface DatabaseEnv {
  readonly runtime: Runtime
  readonly tasks: Tasks
  /** The records in this process. In a cluster they are only a part, and may be behind. */
  readonly store: Store
  /** Whether this process orders the writes of the stored key. */
  leads(key: Uint8Array): boolean
  /** Throws if the database cannot be used through this ground now. */
  admit(): void

  /** `undefined`: no feature has ever been switched on. */
  readonly catalog: Catalog | undefined
  /**
   * Resolves when the result is on disk. `edit` is called again if another change came first. `isBare`: the change needs no
   * derived records, so a directory keeps its plain writes.
   */
  change(edit: CatalogEdit, isBare?: boolean): Promise<void>
  /** The listener gets the new catalog, maybe before `catalog` has it. It may also be called without a change. */
  onChange(listener: (catalog: Catalog | undefined) => void): void

  // These three resolve, or throw. None gives up in silence.

  /** All later writes follow the present catalog, and listings have all earlier ones. */
  announce(): Promise<void>
  /** All living nodes have the present catalog. */
  spread(): Promise<void>
  /** `catalog` has all changes that were acknowledged through any node. `undefined`: there are no others. */
  catchUp(): Promise<void> | undefined

  /** It has all that was acknowledged before. No step of it holds the event loop for long. */
  list(range: PageRange): Promise<Page>
  /** Whether the key has a record, by all that was acknowledged before. */
  has(key: Uint8Array): Promise<boolean>

  // Steps read and write with nothing in between, where their keys are led.

  /** Calls `workOnIndex` for all keys, and resolves to what it has found. */
  work(work: IndexWork): Promise<Uint8Array[]>
  /** Adds the entries for all records of the range, at all leaders at once. Absent: the builder uses `list` and `work`. */
  build?(index: CatalogIndex, range: PageRange): AsyncIterable<BuildProgress>
  /** Calls `runGarbageStep`. */
  collect(step: GarbageStep): Promise<number>
  /** Deletes entries of indexes that are no longer kept up. */
  remove(range: { readonly gte: Uint8Array; readonly lt: Uint8Array }, round?: TaskRound): Promise<void>
  /** Resolves when no crash can take back the work so far. */
  sync(): Promise<void>
}

/** The pages of a range, with a pause of the round between two. */
export async function* pagesOf(
  env: Pick<DatabaseEnv, 'list'>,
  range: PageRange,
  round?: Pick<TaskRound, 'pause'>,
): AsyncGenerator<Page, undefined> {
  for (let { after } = range; ; await round?.pause()) {
    const page = await env.list({ ...range, after })
    yield page
    after = page.last
    if (after === undefined) return
  }
}
