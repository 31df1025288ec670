import type { Catalog, CatalogIndex } from '../interface/catalog.js'
import type { Entry, Store } from '../interface/store.js'
import type { IndexCheck, IndexStatus } from '../interface/store-indexes.js'
import type { Runtime } from '../tools/runtime.js'
import type { TaskRound, Tasks } from './tasks.js'

/** Limit on the value bytes in one page of range scan results. The record that reaches the limit is the page's last. */
export const pageBytesMax = 1 << 20

export interface PageRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array | undefined
  readonly after?: Uint8Array | undefined
  readonly reverse?: boolean | undefined
  /** Maximum number of entries in the page. The default is a size that suits one step of a background task. */
  readonly limit?: number
  /**
   * Joins index entries with their records: each result has the index entry's key, and the record's value and metadata.
   * Without this option or `withValues`, only keys are listed.
   */
  readonly withRecords?: boolean
  /** Includes each record's value, for sampling ordinary records. */
  readonly withValues?: boolean
  /** Declares that all keys in the range share the hash slot of `gte`, so that a cluster queries only one leader. */
  readonly isInOneSlot?: boolean
}

export interface Page {
  /** The listed entries. A page can be empty even though more pages follow. */
  readonly entries: Entry[]
  /** Key after which the next page begins, or `undefined` if this is the last page. */
  readonly last: Uint8Array | undefined
  /**
   * With `withRecords`: whether the index entries and their records were read atomically, so that they are known to
   * match.
   */
  readonly isOfOneMoment?: boolean
}

/**
 * A batch of background work on an index, for `workOnIndex`. `action` determines the meaning of `keys`:
 * - `add`: writes the index entries of the records with these keys.
 * - `find-missing`: reports which of these records are missing an index entry.
 * - `find-extra`: reports the record keys of those index entries that should not exist.
 * - `remove`: deletes the index entries with these keys.
 */
export type IndexWork =
  | {
      readonly action: 'add' | 'find-missing' | 'find-extra'
      readonly index: CatalogIndex
      readonly keys: readonly Uint8Array[]
    }
  | { readonly action: 'remove'; readonly index?: undefined; readonly keys: readonly Uint8Array[] }

/**
 * One atomic step in deleting the internal records of a collection whose key was deleted or overwritten. `ownerKey` is
 * the key of its owner record, which maps the collection's id back to its key.
 */
export interface GarbageStep {
  readonly ownerKey: Uint8Array
  /**
   * An orphaned collection is deleted through several requests. The first passes 0, and returns the version of the
   * record at `ownerKey`. Later requests pass that version, and delete nothing if the record has changed since.
   */
  readonly version: number
  /**
   * Keys to delete: some of the orphaned collection's B-tree pages. Once all pages are gone, a final request deletes
   * `ownerKey`.
   */
  readonly deleted: readonly Uint8Array[]
}

export interface BuildProgress {
  /** Number of records that the index build has scanned since its previous progress report. */
  readonly count: number
  /** All records up to this key have been indexed. `undefined` once the index is complete. */
  readonly last: Uint8Array | undefined
}

/** How far the nodes of a cluster have built an index of a multi-master bucket. */
export interface NodeBuilds {
  /** The nodes that have not finished. */
  readonly nodes: NonNullable<IndexStatus['buildingNodes']>
  /** About how many of the bucket's records have been indexed. */
  readonly scanned: number
  /** An error that keeps the index from becoming ready. */
  readonly problem: IndexStatus['problem']
  /** Whether each partition has enough replicas that have finished. */
  readonly hasQuorum: boolean
}

/** Reads the entries and records of one index, in whichever stores they are. */
export interface IndexReader {
  /** Like `DatabaseEnv.list`. */
  list(range: PageRange): Promise<Page>
  /** Yields pages of the records in a range. It may end early if it finds none for a while. */
  sample?(range: PageRange): AsyncIterable<Pick<Page, 'entries'>>
  /** Whether a key belongs to a multi-master bucket, so that a strong record with it is only left over from a move. */
  isMultiMaster?(key: Uint8Array): boolean
}

/**
 * The part of an index whose entries are not among the database's keys, because each replica of a multi-master bucket
 * keeps its own. `IndexBuilder` leaves it alone.
 */
export interface LeaderlessIndex {
  /** Whether the index also has a part in the strong partitions. */
  readonly hasStrongKeys: boolean
  builds(): Promise<NodeBuilds>
  /** Runs the step of a check at `position`, or the first one. `next` is absent after the last. */
  check(position: Uint8Array | undefined): Promise<Omit<IndexCheck, 'cursor'> & { next?: Uint8Array | undefined }>
}

export type CatalogEdit = (catalog: Catalog) => Catalog

/**
 * The interface through which history, indexes and background tasks use a database, whether it is a standalone store
 * (`StoreEnv`) or a cluster. Ordinary puts and gets bypass it. See docs/internals/engine/tasks.md.
 */
export interface DatabaseEnv {
  readonly runtime: Runtime
  readonly tasks: Tasks
  /** This process's local store. In a cluster it holds only some partitions, and may be stale. */
  readonly store: Store
  /** Returns whether this process is the leader for the stored key. A standalone store always is. */
  leads(key: Uint8Array): boolean
  /** Throws if the database cannot currently be used through this environment. */
  admit(): void

  /**
   * The database's current metadata, or `undefined` if no feature that needs it, such as history or an index, has ever
   * been enabled.
   */
  readonly catalog: Catalog | undefined
  /**
   * Applies `edit` to the catalog (the database's metadata), and resolves when the result is on disk. If a concurrent
   * change commits first, `edit` is called again. Set `isBare` for a change that involves neither history nor indexes,
   * such as editing users. A standalone store then does not switch to the slower write path that those features need.
   */
  change(edit: CatalogEdit, isBare?: boolean): Promise<void>
  /**
   * Subscribes to catalog changes. The listener may receive the new catalog before `catalog` returns it, and may also
   * be called without a change.
   */
  onChange(listener: (catalog: Catalog | undefined) => void): void

  // `announce`, `spread` and `catchUp` either establish their guarantee or throw. They never time out silently.

  /**
   * A barrier for metadata changes. Once it resolves, every new write uses the current catalog (the database's
   * metadata), and every earlier write is visible to range scans through `list`.
   */
  announce(): Promise<void>
  /** Resolves once all live nodes have the current catalog (the database's metadata). */
  spread(): Promise<void>
  /**
   * Resolves once `catalog` includes every change acknowledged by any node. Returns `undefined` if there are no other
   * nodes.
   */
  catchUp(): Promise<void> | undefined

  /**
   * Lists one page of a key range, reflecting all writes acknowledged before the call. It never blocks the event loop
   * for long.
   */
  list(range: PageRange): Promise<Page>
  /** Returns whether the key exists, reflecting all writes acknowledged before the call. */
  has(key: Uint8Array): Promise<boolean>
  /** Returns the index's part in multi-master buckets, if it has one. */
  leaderless?(index: CatalogIndex): LeaderlessIndex | undefined
  /** Returns the reader that replaces `list` for an index whose keys may be in several stores. */
  readerOf?(index: CatalogIndex): IndexReader | undefined
  /** Returns whether nodes that know only indexes of version 1 may be in the cluster. */
  hasOldNodes?(): boolean

  // Each of the following methods runs on the partition leader for the keys that it affects, where its reads and writes
  // are atomic.

  /**
   * Adds, removes or checks the index entries for all of `work.keys`, by calling `workOnIndex` repeatedly. For a check,
   * it resolves to the keys of the records whose index entries are missing or should not exist.
   */
  work(work: IndexWork): Promise<Uint8Array[]>
  /**
   * Backfills an index from the records in the range, on all partition leaders concurrently. If this method is absent,
   * `IndexBuilder` lists the keys itself and indexes them batch by batch.
   */
  build?(index: CatalogIndex, range: PageRange): AsyncIterable<BuildProgress>
  /**
   * Deletes a batch of an orphaned collection's internal records, by calling `runGarbageStep` at the partition's
   * leader. Resolves to the version of the record at `step.ownerKey`, or to 0 if the collection must not be deleted or
   * is already gone.
   */
  collect(step: GarbageStep): Promise<number>
  /** Deletes a key range that holds the entries of dropped secondary indexes. */
  remove(range: { readonly gte: Uint8Array; readonly lt: Uint8Array }, round?: TaskRound): Promise<void>
  /** Resolves when the writes made so far, such as those of an index build, are durable. */
  sync(): Promise<void>
}

/** Yields the successive pages of a range, calling `round.pause` between pages. */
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
