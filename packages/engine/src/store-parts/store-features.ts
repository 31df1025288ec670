import type { StoreCatalog } from '../interface/catalog.js'
import type { BorrowedEntry, IngestRecord, KeyRange, Store, StoreEvent } from '../interface/store.js'
import type { Witnesses } from '../io/storage.js'
import type { KeyInterval } from '../keys/scan-range.js'
import type { CatalogState } from '../manifest/manifest-state.js'

/*
 * The entire interface between a storage backend and the features in `database/`, such as history and indexes. The code
 * that opens a store connects the two.
 */

type PutFrom = (
  keySource: Uint8Array,
  keyStart: number,
  keyEnd: number,
  valueSource: Uint8Array,
  valueStart: number,
  valueEnd: number,
  expiresAt: number,
  tag: number,
  stamp: number,
) => number

/**
 * Direct access to the backend, bypassing the `CommitHook` that maintains history and indexes. These writes skip
 * validation, and are accepted even on a nearly full disk.
 */
export interface PlainWrites extends Pick<Store, 'borrow' | 'deleteFrom'> {
  borrowRange(range: KeyRange): Iterable<BorrowedEntry>
  putFrom: PutFrom
  deleteRange(lower: Uint8Array, upper: Uint8Array | undefined): number
  atomic<T>(apply: () => T): T
  /**
   * Like `atomic`, but for an `apply` that makes a single user write. The backend need not be able to roll that write
   * back: it either fails before it has written anything, or fails on a disk error.
   */
  single<T>(apply: () => T): T
}

/** Intercepts user writes, and stores each atomically with the history and index records derived from it. */
export interface CommitHook extends Pick<PlainWrites, 'deleteRange' | 'atomic'> {
  put: PutFrom
  delete: Store['deleteFrom']
  /** Whether an index covers this key, so that a write must first read the old record. */
  isIndexed(source: Uint8Array, start: number, end: number): boolean
  /** Starts an ingest. Returns a function that validates each ingested record and returns its stamp (version). */
  beginIngest(): (record: IngestRecord) => number
}

/** The services that a storage backend provides to its history, indexes and other `StoreFeatures`. */
export interface FeatureHost {
  readonly store: Store
  readonly plain: PlainWrites
  /** The catalog state that was read from the manifest. */
  readonly initialState: CatalogState | undefined
  readonly isReadOnly: boolean
  /**
   * Shared memory cells that survive a process crash but not a reboot, through which the next open detects lost writes.
   * Absent for an in-memory store, which has no files.
   */
  readonly witnesses?: Witnesses
  /** Throws if the store cannot accept a catalog change now. */
  admit(): void
  /**
   * Appends the state to the manifest, and resolves once it is fsynced. If the append throws, nothing has changed. With
   * `isUrgent`, the fsync completes before the call returns.
   */
  persist(state: CatalogState, isUrgent: boolean): Promise<void>
  /**
   * Routes all later writes through the hook, and hides history records and index entries from scans. `undefined`
   * removes the hook.
   */
  setCommitHook(hook: CommitHook | undefined): void
  isDiskFull(): boolean
  everySecond?(run: () => void): () => void
  onEvent?(event: StoreEvent): void
}

/**
 * The interface through which a storage backend drives the features built on it: history, indexes and background tasks.
 */
export interface StoreFeatures extends StoreCatalog {
  /** Access to the metadata for edits that must not enable history or indexes. See `Store.bareCatalog`. */
  readonly bare: Store['bareCatalog']
  /** Starts the history, indexes and background tasks. Call it once the store can accept writes. */
  open(): void
  /**
   * Completes overdue background work that earlier processes left. `tableBytesIn` estimates a range's size from the
   * tables alone, without sorting a memtable.
   */
  finishOwed(tableBytesIn: (range: KeyInterval) => number): Promise<void>
  /**
   * Schedules a rebuild of the indexes that cover keys from `first` to `last`, or of all indexes if no keys are given.
   * Call it before those records change outside a commit.
   */
  rebuildIndexes(first?: Uint8Array, last?: Uint8Array): void
  /**
   * Writes a `reset` to the history, which makes its readers reread all records. Call it before writes that bypass the
   * history. Readers do not see the reset until the returned function is called.
   */
  beginReset(): () => void
  /**
   * Removes the shared memory (`HistoryWitness`) that would show, when the store is next opened, that no writes were
   * lost. Without it, the store then assumes that some were, unless it was closed with all writes on disk.
   */
  discardWitness(): void
  /** Stops history readers and background tasks. */
  stop(): void
  /** Closes the history and indexes, after the store's last write. `isOnDisk` says that all writes are durable. */
  close(isOnDisk: boolean): void
}

export type AddFeatures = (host: FeatureHost) => StoreFeatures
