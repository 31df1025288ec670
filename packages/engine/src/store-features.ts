import type { StoreCatalog } from './catalog.js'
import type { Witnesses } from './io/storage.js'
import type { CatalogState } from './manifest/manifest-state.js'
import type { KeyInterval } from './scan-range.js'
import type { BorrowedEntry, IngestRecord, KeyRange, Store, StoreEvent } from './store.js'

/* All that a backend and the features in `database/` know of each other. Whoever opens a store connects the two. */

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

/** A store without what its catalog adds. Its writes check nothing, and a disk that is nearly full takes them. */
export interface PlainWrites extends Pick<Store, 'borrow' | 'deleteFrom'> {
  borrowRange(range: KeyRange): Iterable<BorrowedEntry>
  putFrom: PutFrom
  deleteRange(lower: Uint8Array, upper: Uint8Array | undefined): number
  atomic<T>(apply: () => T): T
  /** The same for one write of a user, which fails before it has written anything unless the disk does. */
  single<T>(apply: () => T): T
}

/** Takes the writes of users, and stores each together with what is derived from it. */
export interface CommitHook extends Pick<PlainWrites, 'deleteRange' | 'atomic'> {
  put: PutFrom
  delete: Store['deleteFrom']
  /** Whether a write of this key reads the old record. */
  isIndexed(source: Uint8Array, start: number, end: number): boolean
  /** Returns a function that checks each record of one ingest, and tells its stamp. */
  beginIngest(): (record: IngestRecord) => number
}

/** What a backend gives the features. */
export interface FeatureHost {
  readonly store: Store
  readonly plain: PlainWrites
  /** From the manifest. */
  readonly initialState: CatalogState | undefined
  readonly isReadOnly: boolean
  /** Absent: there are no files, and nothing can be lost. */
  readonly witnesses?: Witnesses
  /** Throws unless the catalog can be changed now. */
  admit(): void
  /**
   * Appends the state to the manifest, or throws with nothing changed. Resolves when it is on disk. `isUrgent`: it is there
   * before the call returns.
   */
  persist(state: CatalogState, isUrgent: boolean): Promise<void>
  /** From now on all writes go through the hook, and scans leave out derived records. `undefined`: no longer. */
  setCommitHook(hook: CommitHook | undefined): void
  isDiskFull(): boolean
  everySecond?(run: () => void): () => void
  onEvent?(event: StoreEvent): void
}

/** What a backend tells the features. */
export interface StoreFeatures extends StoreCatalog {
  /** See `Store.bareCatalog`. */
  readonly bare: Store['bareCatalog']
  /** Call it when the store can take writes. */
  open(): void
  /** Does the background work that earlier processes have left. `tableBytesIn` measures without sorting a memtable. */
  finishOwed(tableBytesIn: (range: KeyInterval) => number): Promise<void>
  /** Call it before records from `first` to `last` change without a commit. Without these: any records. */
  rebuildIndexes(first?: Uint8Array, last?: Uint8Array): void
  /** For writes that go past the history. Readers get a reset, but not before the returned function is called. */
  beginReset(): () => void
  /** The next open takes it that writes were lost, unless the store is closed with all of them on disk. */
  discardWitness(): void
  /** Ends readers and background work. */
  stop(): void
  /** After the last write. `isOnDisk`: no write can be lost any more. */
  close(isOnDisk: boolean): void
}

export type AddFeatures = (host: FeatureHost) => StoreFeatures
