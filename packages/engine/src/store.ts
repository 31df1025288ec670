/**
 * The interface of every backend. One conformance suite (`testing/store-suite.ts`) runs on all of them.
 *
 * Keys sort bytewise. Reads return copies, except `borrow`: what it returns is valid only until the next call on the
 * same store.
 */

import type { Batches } from './batches.js'
import type { StoreCatalog } from './catalog.js'
import type { EncryptionOptions } from './key-ring.js'
import type { LockWaitOptions } from './lock-wait.js'
import type { Runtime } from './runtime.js'
import type { StoreHealing } from './store-healing.js'

/** Longest key in bytes; a key has at least one byte. */
export const keyBytesMax = 65_535
/** Longest value in bytes (256 MiB). */
export const valueBytesMax = 256 * 1024 * 1024
/** Largest `tag`. */
export const tagMax = 15
/** Largest `writtenAt`: 48 bits of milliseconds, some 8,900 years. */
export const writtenAtMax = 2 ** 48 - 1

export interface StoreCapabilities {
  /** `scan` yields keys in bytewise order. */
  readonly ordered: boolean
  /** `snapshot` works: reads at a past sequence while writes go on. */
  readonly snapshots: boolean
}

export interface WriteOptions {
  /** When the record expires, in milliseconds since the epoch. 0 or absent: never. */
  expiresAt?: number
  /** A small number (0..15) stored with the record for the caller's own use, such as the value's type. */
  tag?: number
  /**
   * When the record was written, in milliseconds since the epoch, as the caller says. 0 or absent: unknown, and it
   * takes no space.
   */
  writtenAt?: number
  /**
   * The record's version, a hybrid time (see `hybridTimeOf`) from `versionMin` to `versionMax`. It contains the time of
   * writing, so `writtenAt` beside it is a TypeError. Absent: the version is the sequence of the write, which is always
   * lower.
   */
  version?: number
}

export type BatchOperation =
  | ({ type: 'put'; key: Uint8Array; value: Uint8Array } & WriteOptions)
  | { type: 'delete'; key: Uint8Array }

/** The keys that satisfy every bound given. Without bounds: every key. */
export interface KeyRange {
  gt?: Uint8Array
  gte?: Uint8Array
  lt?: Uint8Array
  lte?: Uint8Array
  /** Only keys that start with these bytes. */
  prefix?: Uint8Array
}

export interface ScanOptions extends KeyRange {
  /** Descending order. An unordered store reverses its own order. */
  reverse?: boolean
  /**
   * Continues after this key, which need not exist: pass the last key of an earlier scan. The order of a scan never
   * changes. In an ordered store the same as `gt`, or `lt` with `reverse`.
   */
  after?: Uint8Array
  /** At most this many records. Absent: all. */
  limit?: number
  /** Leaves `value` empty, which is cheaper. */
  keysOnly?: boolean
  /** While scans come regularly, the writer of an LSM store sorts ahead for them. `false`: this one does not count. */
  sortsAhead?: boolean
  /**
   * With it, a damaged block of an LSM table does not end the scan with `CASKADE_CORRUPTION`. The scan skips the block
   * and first calls this function with the range of keys whose records may be missing, perhaps more than once. Within
   * that range the scan may yield an older value of a key, even of one deleted since; `getSync` returns the right value
   * or throws. Other damage throws as usual.
   */
  onDamage?: (range: KeyRange) => void
}

/**
 * A view of the store at one sequence: reads with it see every write up to `sequence` and none after it. Until it is
 * closed, the store keeps the records that it shows, also those overwritten since. Expired records are not shown.
 */
export interface Snapshot extends Disposable, AsyncDisposable {
  readonly sequence: number
  /** Afterwards, reads with the snapshot throw `CASKADE_CLOSED`. Closing again does nothing. */
  close(): void
}

export interface ReadOptions {
  /** Reads this snapshot instead of the newest state. A snapshot of another store is a TypeError. */
  snapshot?: Snapshot
}

export interface Entry {
  key: Uint8Array
  value: Uint8Array
  sequence: number
  /** 0: never. */
  expiresAt: number
  tag: number
  /** 0: unknown. */
  writtenAt: number
  /** The version that the record was given, else its sequence. */
  version: number
}

/**
 * A record that still belongs to the store: the next call on the store changes these fields and the bytes they point
 * into. Every call returns the same object.
 */
export interface BorrowedRecord {
  bytes: Uint8Array
  valueStart: number
  valueEnd: number
  sequence: number
  expiresAt: number
  tag: number
  /** `versionOf` and `writtenAtOf` read it. */
  stamp: number
  /** 0: unknown. Every store of the engine sets it. */
  writtenAt?: number
}

/** A borrowed record with its key. */
export interface BorrowedEntry extends BorrowedRecord {
  keyBytes: Uint8Array
  keyStart: number
  keyEnd: number
}

/**
 * The records of a range as they were when `scan` was called. Iterate it once, with `for` or `for await`. The end of
 * the iteration, or breaking out of it, releases the files that it reads.
 */
export interface Scan extends Iterable<Entry>, AsyncIterable<Entry> {
  /**
   * A step may have to sort what was written before the scan, or to pass many deleted keys. This does a small part
   * of that work, and returns whether the next step is short now. `for await` calls it once in each turn until then.
   */
  prepareStep?(): boolean
  /** After `prepareStep` has returned false: the last deleted key that it has passed, if any. A new scan can go on `after` it. */
  passedKey?(): Uint8Array | undefined
}

/** One write, as `changes` yields it. */
export type Change = (
  | {
      readonly type: 'put'
      readonly key: Uint8Array
      readonly value: Uint8Array
      readonly expiresAt: number
      readonly tag: number
      readonly writtenAt: number
      readonly version: number
    }
  | { readonly type: 'delete'; readonly key: Uint8Array }
  | { readonly type: 'deleteRange'; readonly range: KeyRange }
) & {
  readonly sequence: number
  /** True of the last write of an atomic batch, and of a single write. */
  readonly batchEnd: boolean
}

export interface ChangesOptions extends AbortOptions {
  /** At most this many. Absent: all. */
  limit?: number
  /** `for await` does not end after the newest write: it waits for more until the signal aborts or the store closes. */
  live?: boolean
}

/**
 * Writes in the order of their sequences, without gaps. Iterate with `for` or `for await`. An iteration does not keep
 * old writes from being removed (see `changesBytes`): a slow one may end with `CASKADE_TOO_OLD`.
 */
export interface Changes extends Iterable<Change>, AsyncIterable<Change> {}

export interface VerifyReport {
  files: number
  bytes: number
  records: number
  /** One for each damaged place. Empty: every checksum matched. `isHealed`: the file was written anew, and nothing is lost. */
  errors: { file: string; offset: number; message: string; isHealed?: boolean }[]
  /**
   * Files that cannot be used, but only have copies of what is in others. No record is lost, and an open that needs such
   * a file writes it anew.
   */
  unusable: { file: string; message: string }[]
}

export interface StoreStats {
  /** Of the newest write. */
  sequence: number
  /** Since the store was created: the sequence without the leaps of `uniqueVersions`. Absent: there are none. */
  writes?: number
  /** Estimate of live keys. Overwritten and deleted records may distort it until compactions remove them. */
  keysEstimate: number
  /** Bytes of all files of the store. */
  diskBytes: number
  /** Bytes outside of the JavaScript heap: memtables, indexes, filters, cache. */
  memoryBytes: number
  readOnlyReason: string | undefined
  /** Why puts are refused at present: the store is read-only, or its disk is nearly full. `undefined`: they are not. */
  writesRefused: string | undefined
  /** Figures of the backend for metrics, by name (`lsm.level0.tables`, …). */
  details: Record<string, number>
}

/** The time by which the records of a store expire. It follows the option `clock`, but never goes back. */
export interface StoreClock {
  /** Milliseconds since the epoch. Count a time to live from it: `clock` may be behind. */
  readonly now: () => number
  /** What `now` has returned last. */
  readonly latestMs: number
  /** By how much `clock` is behind `latestMs`. */
  readonly behindMs?: number
  /** Lets the time go back to that of `clock`. Only for a store that has never had a record. */
  forgetTime?(): void
  /**
   * Whether a record that expires at this time (not 0) has expired. If so, it also has after the next open. `nowMs`: an
   * earlier result of `now`, by which to judge.
   */
  hasExpired(expiresAt: number, nowMs?: number): boolean
}

/** For a server, whose thread must not wait for the disk: it loads the keys of a request before it runs the request. */
export interface RecordLoader {
  /** False: the tables are in memory, and `load` has nothing to do. */
  readonly isNeeded: boolean
  /**
   * `undefined`: a read of the key `source[start, end)` does not wait for the disk now. Otherwise a block that it needs is on
   * its way: ask again when the promise resolves. It neither throws nor rejects: the read reports errors.
   */
  load(source: Uint8Array, start: number, end: number): Promise<void> | undefined
  /** Whether every write of this key reads the old record, for an index. */
  isIndexed(source: Uint8Array, start: number, end: number): boolean
}

export interface Store extends AsyncDisposable {
  readonly clock: StoreClock
  readonly capabilities: StoreCapabilities
  readonly directory: string
  /** For the cache of collections. A store in memory has none. */
  readonly batches?: Batches | undefined
  /** Only an LSM store has it. */
  readonly healing?: StoreHealing
  /** LSM: bytes of tables that the warm-up has yet to verify. See `OpenOptions.warmupBytes`. */
  readonly warmupBytesLeft?: number
  /**
   * For a program that promises writes before it makes them, as a replica does. From now on the disk counts as full with twice as
   * much space left, and the returned function tells the error. The store itself refuses values only as late as before.
   * `checksNow`: it looks at the disk, which the store otherwise does once for each 256 KiB written.
   */
  keepMargin?(): (checksNow?: boolean) => Error | undefined
  /**
   * LSM: puts the key `source[start, end)` also on a full disk, in the space that is reserved for deletions. It is for
   * small records: the tombstones of `softDeletes`, and metadata.
   */
  putReserved?(source: Uint8Array, start: number, end: number, value: Uint8Array): number
  /** A Bitcask store has none. Once it has a value, writes return their version instead of their sequence. */
  readonly catalog?: StoreCatalog
  /** The catalog for changes that switch nothing on, such as those of a server's users. A store in memory has none. */
  readonly bareCatalog?: Pick<StoreCatalog, 'value' | 'change'>
  /** Only an LSM store has it. */
  readonly loader?: RecordLoader | undefined
  /** For eviction: the newest sequence, and the bytes that were written since the open. Much cheaper than `stats`. */
  readonly logged?: { readonly sequence: number; readonly bytesWritten: number }
  /** For eviction: called with each key that `borrow` or `getEntry` finds. It must not use the store. */
  onRead?: ((source: Uint8Array, start: number, end: number) => void) | undefined

  /** A copy of the value. `undefined`: there is no record. */
  getSync(key: Uint8Array, options?: ReadOptions): Uint8Array | undefined
  get(key: Uint8Array, options?: ReadOptions): Promise<Uint8Array | undefined>
  /** The values of the keys, in their order. Cheaper than one `get` for each. */
  getMany(keys: readonly Uint8Array[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]>
  /** A copy of the value, and the record's properties. */
  getEntry(key: Uint8Array, options?: ReadOptions): Entry | undefined
  /**
   * Hot path: the record of the key `source[start, end)` without a copy and without an allocation. It is valid until
   * the next call on the store; a step of an iteration is such a call. It verifies the record's checksum, as `getEntry`
   * and scans do. `borrowPlain`, `get`, `getSync` and `getMany` do not verify mapped bytes a second time.
   */
  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined

  /**
   * A number from 1 up that differs between two calls if the key was put between them, even if its record is gone again.
   * Rarely it also differs without a put. Numbers of different opens cannot be compared.
   */
  putMark(key: Uint8Array): number

  /**
   * Hot path: prepares the reads of the first `count` keys, so that their cache misses overlap.
   * `bounds` has the start and end of each key in `source`. It has no other effect, and never throws.
   * `isForWrites`: the keys will only be written.
   */
  prefetch(source: Uint8Array, bounds: Int32Array, count: number, isForWrites?: boolean): void

  /**
   * Returns the sequence of the write. It resolves when the write is as durable as the option `durability` says, and
   * when compaction keeps up (see `backpressure`).
   */
  put(key: Uint8Array, value: Uint8Array, options?: WriteOptions): Promise<number>
  /**
   * Returns the sequence of the write. The write is visible, and survives the death of the process. To wait until it
   * survives the death of the machine, await `durable()`.
   */
  putSync(key: Uint8Array, value: Uint8Array, options?: WriteOptions): number
  /** Hot path: `putSync` of slices, without an allocation. `stamp` is `version` or `writtenAt`; 0: neither. */
  putFrom(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
    stamp: number,
  ): number
  delete(key: Uint8Array): Promise<number>
  deleteSync(key: Uint8Array): number
  /** Hot path: `deleteSync` of a slice. */
  deleteFrom(source: Uint8Array, start: number, end: number): number
  /**
   * Removes every record in the range atomically. In an ordered store it is one write with one sequence, whose cost
   * does not depend on the number of records. An unordered store scans and deletes each key. If no key can lie in the
   * range, nothing is written. A bound that is `undefined` is a TypeError: leave it out to mean "no bound".
   */
  deleteRange(range: KeyRange): Promise<number>
  deleteRangeSync(range: KeyRange): number
  /**
   * Does all operations or none, also if a crash interrupts it. They have consecutive sequences; returns the last one.
   */
  write(batch: readonly BatchOperation[]): Promise<number>
  writeSync(batch: readonly BatchOperation[]): number
  /**
   * Calls `apply`. All writes that it makes through this store are one atomic batch, also if a crash interrupts it.
   * `apply` sees its own writes. If it throws, none of them is kept. It must be synchronous. An `atomic` inside another
   * one is part of the outer batch.
   */
  atomic<T>(apply: () => T): T
  /** Removes every record atomically, and frees the disk space. */
  clear(): Promise<void>

  /**
   * Waits until every write so far is as durable as the option `durability` says. `undefined`: they already are. It
   * rejects if they may not be.
   */
  durable(): Promise<void> | undefined
  /**
   * Resolves when every write so far survives the death of the machine, whatever the option `durability` says. Callers
   * at the same time share one fdatasync. If it rejects (`CASKADE_UNCERTAIN`), the store is read-only from then on.
   */
  sync(): Promise<void>
  /** A pause of some milliseconds for writers while compaction is behind. `undefined`: no pause is needed. */
  backpressure(): Promise<void> | undefined

  /**
   * The records of a range. An ordered store reads only those. An unordered store reads all its keys, unless the prefix
   * contains a whole hash tag (`{user1000}.`): then it reads only the keys of that tag's slot.
   */
  scan(options?: ScanOptions & ReadOptions): Scan
  /**
   * Hot path: the records of `scan` without copies. Every step yields the same object, which is valid until the next
   * step or the next call on the store.
   */
  borrowRange(options?: ScanOptions & ReadOptions): Iterable<BorrowedEntry> & Pick<Scan, 'prepareStep'>
  /**
   * A scan first sorts what was written since the last one, which can take a second. This sorts a few thousand
   * of those records, and returns whether none is left. To avoid the pause, call it once in each turn until then.
   * Meanwhile writes sort too, so the wait also ends under load.
   */
  prepareScan(): boolean
  /**
   * Compares two keys, which need not exist, in the order of this store's scans: negative if `a` comes first, positive
   * if `b` does. The result never changes.
   */
  compareKeys(a: Uint8Array, b: Uint8Array): number
  /**
   * Every write after the sequence `since`, up to the newest (or further, see `live`). Throws `TooOldError` if some of
   * them are no longer kept. A change is as durable as its write: if a power cut loses the last writes, later ones get
   * the same sequences, unless `uniqueVersions` is set.
   */
  changes(since: number, options?: ChangesOptions): Changes
  /** Opens a snapshot of the newest state, in O(1). Close it after use. Inside `atomic` it is a TypeError. */
  snapshot(): Snapshot
  /**
   * About how many bytes the records of the range take on disk. This includes the log and overwritten records. It is
   * computed from indexes, without reading values: for tables it is exact to a block or two at each end of the range.
   */
  approximateSize(range: KeyRange): number

  /**
   * Creates a copy of the store in a directory that does not exist or is empty. It has every write made before the
   * call, while writing goes on. Files are shared through hard links where the file system allows it, so that it takes
   * little time, and little space until the two stores differ. The copy is durable when this resolves. After an error
   * or an abort nothing is left of it.
   */
  checkpoint(directory: string, options?: AbortOptions): Promise<void>
  /**
   * Loads many records atomically. They are newer than every write made before it resolves, and then durable. Returns
   * their sequence, which all of them share. An ordered store writes them to tables, not to the log; their keys must
   * ascend, each once: otherwise it throws a `RangeError` that names both keys, and writes nothing. An unordered store
   * takes them in any order, each key once.
   */
  ingest(records: Iterable<IngestRecord> | AsyncIterable<IngestRecord>, options?: AbortOptions): Promise<number>
  /**
   * Moves all records out of the log, into tables (LSM) or finalized data files (Bitcask). An abort ends only the wait.
   */
  flush(options?: AbortOptions): Promise<void>
  /** Rewrites the files of the range without the records that are overwritten, deleted or expired. */
  compactRange(options?: CompactOptions): Promise<void>
  /**
   * Raises the directory's format to a version, by default 2, for good: releases that know only lower ones refuse it from
   * then on, and so its checkpoints. Await it before you store what they would misread. A second call does nothing.
   */
  raiseFormat(version?: 2 | 3 | 4 | 5): Promise<void>
  /** The same for version 2. It blocks, and may be called inside `atomic`. Absent, as the next one: the store has no files. */
  raiseFormatSync?(): void
  readonly isFormatRaised?: boolean
  stats(): StoreStats
  /** Reads every file and verifies its checksums. A damaged manifest is written anew from memory. */
  verify(options?: AbortOptions): Promise<VerifyReport>
  close(): Promise<void>
}

export interface IngestRecord extends WriteOptions {
  key: Uint8Array
  value: Uint8Array
}
/**
 * `lsm`: ordered, for any mix of reads, writes and scans. `bitcask`: unordered, with an index in memory (some 12 bytes
 * a key), so that a read takes one lookup.
 */
export type StoreKind = 'lsm' | 'bitcask'

export interface AbortOptions {
  /** When it aborts, the operation rejects with the signal's reason, and leaves nothing half done. */
  signal?: AbortSignal
}

export interface CompactOptions extends AbortOptions {
  gte?: Uint8Array
  lt?: Uint8Array
  /** Called before the first step and after each one, with sizes of input files. `totalBytes` is an estimate that can change. */
  onProgress?: (progress: { doneBytes: number; totalBytes: number }) => void
}

/** What an acknowledged write survives: see docs/engine/durability.md. */
export type Durability = 'os' | 'interval' | 'sync'

export interface OpenOptions extends LockWaitOptions {
  /** The backend, default `lsm`. A directory can be opened only with the backend that created it. */
  store?: StoreKind
  /**
   * What an acknowledged write survives. `os` (default): the death of the process. `interval`: also that of the
   * machine, except for writes of the last `syncIntervalMs`. `sync`: also that of the machine (writers share syncs:
   * group commit).
   */
  durability?: Durability
  /** With `interval`: milliseconds between syncs, default 1000. */
  syncIntervalMs?: number
  /** LSM: size of a log segment, and so of a memtable, default 64 MiB; less under a memory limit below 2 GiB. */
  memtableBytes?: number
  /**
   * LSM: in a large store the memtable grows to half the size of the tables, in multiples of `memtableBytes`, and at most to
   * this. Compactions then rewrite less, and an open after a crash has more to replay. Default: `memtableBytes` if that is
   * given; else 256 MiB, or a 32nd of the memory if that is less.
   */
  memtableBytesMax?: number
  /**
   * The first segment of the log after an open has 1 MiB. Each further one is so many times larger, up to `memtableBytes`
   * or `dataFileBytes`. Default 4. With more, a burst of writes causes fewer flushes, and a small store takes more disk space.
   */
  segmentGrowth?: number
  /** The first segment of the full size is smaller by a random part. So stores with the same writes flush at different times. */
  staggersFlushes?: boolean
  /**
   * How many bytes of the log are kept for `changes` when the store itself no longer needs them, default 0. Whole
   * segments are kept, and count with the size of their files.
   */
  changesBytes?: number
  /** LSM: size of the cache for blocks that are not mapped, default 64 MiB; less under a memory limit below 2 GiB. */
  cacheBytes?: number
  /**
   * LSM: how many bytes of tables are memory-mapped, default 1 GiB. The others are read with pread, through the cache.
   * Set it below the memory of the machine: the kernel reads more pages of a mapping than were asked for. Pages that
   * were read count as resident memory of the process, though the kernel takes them back when it needs memory.
   */
  mappedBytes?: number
  /**
   * LSM: while all tables together take at most this, a background thread loads and verifies the mapped ones, so that first
   * reads are as fast as later ones. Default 0: only what is asked for is read. It does not keep the process alive.
   */
  warmupBytes?: number
  /**
   * For Caskade's own server: LSM stores that are opened with the same object share one `mappedBytes`, `warmupBytes` and
   * `cacheBytes`. Any release may change it.
   */
  memoryGroup?: object
  /** LSM: bits of the bloom filter for each key, default 10 (about 1 % false positives). */
  bloomBitsPerKey?: number
  /** LSM: `lz4` (default) compresses each value in a table that becomes smaller by it. */
  compression?: 'lz4' | 'none'
  /** LSM: bytes of records after which a block of a table ends, default 4096. */
  blockBytes?: number
  /** Bitcask: size of a data file, default 128 MiB, at most 2 GiB. */
  dataFileBytes?: number
  /** LSM: size of the tables that compaction writes, default 32 MiB. */
  tableBytes?: number
  /**
   * LSM: what happens when a compaction finds a damaged block. `set-aside` (default): that table is not compacted until a
   * range has been deleted, and all others are. `stop`: the store becomes read-only.
   */
  damagedTables?: 'stop' | 'set-aside'
  /**
   * LSM: if damage keeps the store from being opened, it is repaired first, as by `repairStore`. Records may be lost:
   * `healing.wasRepaired` tells.
   */
  repairs?: boolean
  /**
   * Changes no file, and needs no permission to write. Writes are refused with `CASKADE_READ_ONLY`. Many processes can
   * open a store so at the same time, but not while one has it open for writing (`CASKADE_LOCKED`): then open a
   * checkpoint. Each open replays the log into memory.
   */
  readOnly?: boolean
  /** Only for the node that owns the directory. Without it, that of a member of a cluster opens as with `readOnly`. */
  isMember?: boolean
  /** LSM: the program deletes a record by putting a much smaller one, such as a tombstone of its own. The store then reclaims the space. */
  softDeletes?: boolean
  /**
   * LSM: drops every write after this sequence, for good, as if the log ended there. A batch that goes beyond it is
   * dropped whole. Throws `CASKADE_TOO_OLD` if tables have later writes: `beforeFlush` prevents that.
   */
  sequenceMax?: number
  /**
   * LSM: awaited before writes leave the log for tables or a checkpoint, for a caller that has to sync a journal of its
   * own first. It covers the writes made before the call. If it rejects, they stay in the log, and it is called again
   * later. It may be called before `openStore` resolves. With it, `ingest` waits for a call during which nothing is
   * written.
   */
  beforeFlush?: () => Promise<void>
  /**
   * LSM: while the background is behind, synchronous writes block their thread for up to 25 ms, unless the caller has awaited
   * `backpressure()` in time. False: for a server, whose writers await it. Then all of them await the same pauses, and the
   * thread is blocked only if they owe a whole second.
   */
  blocksWriters?: boolean
  /**
   * No sequence, and so no version, is given twice when the store goes back: after a power cut or a repair, or in a
   * backup or another copy. For that the sequence leaps at the first write after each open of an existing store, and
   * `changes` cannot begin before the open. Default: sequences have no gaps.
   */
  uniqueVersions?: boolean
  /**
   * `on`: files are memory-mapped if koffi can be loaded. `off`: pread and pwrite. `auto` (default): `on` in the main
   * thread, and `off` in a worker, whose mappings would stay if it ended without `close`.
   */
  mmap?: 'auto' | 'on' | 'off'
  /**
   * LSM: encrypts the files with AES-256-GCM. A store that has plain files is refused: `encryptStore` encrypts it. Then
   * `cacheBytes` is 256 MiB by default, because tables are not mapped.
   */
  encryption?: EncryptionOptions | undefined
  /** Milliseconds since the epoch, default `Date.now`. Records expire by the latest time that it has told. */
  clock?: () => number
  /** For Caskade's own server and tests: the timers of history and background tasks. Any release may change it. */
  runtime?: Runtime | undefined
  /** Called on recovery, compactions and failures, for logs. */
  onEvent?: (event: StoreEvent) => void
}

export interface StoreEvent {
  level: 'info' | 'warn' | 'error'
  /** Such as `recovered`, `tail-cut`, `flushed`, `compacted`, `read-only`. Names never change. */
  name: string
  details: Record<string, string | number | undefined>
}
