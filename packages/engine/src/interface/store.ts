import type { ClockSteps } from '../tools/clock-steps.js'
import type { Runtime } from '../tools/runtime.js'
import type { StoreTime } from '../tools/store-time.js'
import type { Batches } from './batches.js'
import type { StoreCatalog } from './catalog.js'
import type { EncryptionOptions } from './key-ring.js'
import type { LockWaitOptions } from './lock-wait.js'
import type { StoreHealing } from './store-healing.js'

/** Maximum key length in bytes. A key must have at least one byte. */
export const keyBytesMax = 65_535
/** Maximum value length in bytes (256 MiB). */
export const valueBytesMax = 256 * 1024 * 1024
/** Largest allowed `tag` of a record. */
export const tagMax = 15
/** Largest allowed `writtenAt`: 48 bits of milliseconds, or about 8,900 years. */
export const writtenAtMax = 2 ** 48 - 1

/** The features that differ between storage backends. */
export interface StoreCapabilities {
  /** Whether `scan` yields keys in bytewise order. True for LSM stores, and false for Bitcask. */
  readonly ordered: boolean
  /** Whether `snapshot` is supported, for point-in-time reads while writes continue. */
  readonly snapshots: boolean
}

/** Metadata to store with a record. */
export interface WriteOptions {
  /**
   * Expiry time in milliseconds since the epoch. 0 means that the record never expires. For a TTL, pass
   * `store.clock.now() + ttlMs`. For a moment by the system clock, add `store.clock.offsetMs`.
   * @default 0
   */
  expiresAt?: number
  /**
   * A number from 0 to 15 that is stored with the record for the caller's own use, such as the value's type. `valueTag`
   * lists the meanings that Caskade's other packages give it.
   * @default 0
   */
  tag?: number
  /**
   * Caller-supplied write time in milliseconds since the epoch. 0 means unknown, and takes no space. Once the store
   * uses history or indexes, it records the commit's time instead.
   * @default 0
   */
  writtenAt?: number
  /**
   * Caller-supplied version: a hybrid timestamp (see `hybridTimeOf`) from `versionMin` to `versionMax`. It includes the
   * write time, so also passing `writtenAt` throws a `TypeError`.
   * @default the write's sequence number, which is below `versionMin`, or the commit's hybrid timestamp once the store
   * uses history or indexes
   */
  version?: number
}

/** One put or delete in an atomic batch. See `Store.write`. */
export type BatchOperation =
  ({ type: 'put'; key: Uint8Array; value: Uint8Array } & WriteOptions) | { type: 'delete'; key: Uint8Array }

/** A range of keys, compared bytewise. A key must satisfy every bound that is given, so `{}` matches all keys. */
export interface KeyRange {
  /** Exclusive lower bound. */
  gt?: Uint8Array
  /** Inclusive lower bound. */
  gte?: Uint8Array
  /** Exclusive upper bound. */
  lt?: Uint8Array
  /** Inclusive upper bound. */
  lte?: Uint8Array
  /** Matches only keys that start with these bytes. */
  prefix?: Uint8Array
}

/** The key range and options of `Store.scan`. */
export interface ScanOptions extends KeyRange {
  /**
   * Whether to scan in descending order. An unordered (Bitcask) store reverses its own scan order.
   * @default false
   */
  reverse?: boolean
  /**
   * Resumes after this key, which need not exist. To paginate, pass the last key of the previous scan. It also works in
   * an unordered store, whose scan order is stable. In an ordered store it equals `gt`, or `lt` with `reverse`.
   */
  after?: Uint8Array
  /**
   * Maximum number of records to yield.
   * @default Infinity
   */
  limit?: number
  /**
   * Whether to leave each entry's `value` empty, which makes the scan faster.
   * @default false
   */
  keysOnly?: boolean
  /**
   * While scans are frequent, an LSM store sorts new writes as they arrive, so that scans start faster. Set to `false`
   * to keep this scan from triggering that, as for occasional background scans.
   * @default true
   */
  sortsAhead?: boolean
  /**
   * Makes the scan skip corrupt blocks of LSM tables instead of throwing `CASKADE_CORRUPTION`. Before skipping a block,
   * the scan calls this function with the key range whose records may be missing, possibly more than once.
   *
   * Within that range, the scan may yield stale values, even of deleted keys, whereas `getSync` returns the correct
   * value or throws. Other corruption throws as usual.
   */
  onDamage?: (range: KeyRange) => void
}

/**
 * A point-in-time view of a store, created by `Store.snapshot`. Reads with it see every write up to `sequence` and none
 * after, except that expired records are hidden. The store retains the snapshot's records until it is closed, even if
 * they are overwritten.
 */
export interface Snapshot extends Disposable, AsyncDisposable {
  /** Sequence number of the last write that the snapshot includes. */
  readonly sequence: number
  /** Releases the snapshot. Later reads with it throw `CASKADE_CLOSED`. Closing again has no effect. */
  close(): void
}

/** Options of reads and scans. */
export interface ReadOptions {
  /** Reads from this snapshot instead of the latest state. A snapshot of another store causes a `TypeError`. */
  snapshot?: Snapshot
}

/** A record with its metadata. Its bytes remain valid after later calls on the store. */
export interface Entry {
  key: Uint8Array
  value: Uint8Array
  /** Sequence number of the write that stored the record. */
  sequence: number
  /** Expiry time in milliseconds since the epoch, or 0 if the record never expires. */
  expiresAt: number
  /** The record's tag, from 0 to 15. See `WriteOptions.tag`. */
  tag: number
  /** Write time in milliseconds since the epoch, or 0 if unknown. */
  writtenAt: number
  /** The record's version: its hybrid timestamp if it has one, otherwise its sequence number. */
  version: number
}

/**
 * A zero-copy view of a record, whose value is `bytes[valueStart, valueEnd)`. The store reuses the object: the next
 * call on the store can change its fields and the bytes that they point to.
 */
export interface BorrowedRecord {
  /** Buffer that contains the value. It belongs to the store, so do not modify it. */
  bytes: Uint8Array
  /** Start offset of the value in `bytes`. */
  valueStart: number
  /** End offset of the value in `bytes`, exclusive. */
  valueEnd: number
  /** Sequence number of the write that stored the record. */
  sequence: number
  /** Expiry time in milliseconds since the epoch, or 0 if the record never expires. */
  expiresAt: number
  /** The record's tag, from 0 to 15. See `WriteOptions.tag`. */
  tag: number
  /** The record's version or write time, or 0 if it has neither. Decode it with `versionOf` and `writtenAtOf`. */
  stamp: number
  /** Write time in milliseconds since the epoch, or 0 if unknown. All of the engine's stores set this field. */
  writtenAt?: number
}

/** A zero-copy view of a record together with its key, which is `keyBytes[keyStart, keyEnd)`. */
export interface BorrowedEntry extends BorrowedRecord {
  keyBytes: Uint8Array
  keyStart: number
  keyEnd: number
}

/**
 * The records of a key range as of the `scan` call. Iterate it once, with `for` or `for await`. Finishing or breaking
 * out of the loop releases the files that the scan reads.
 */
export interface Scan extends Iterable<Entry>, AsyncIterable<Entry> {
  /**
   * Does a small part of the work that the next iteration step needs, such as sorting recent writes or skipping deleted
   * keys. Returns `true` once that step will be fast. Call it once per event loop turn.
   */
  prepareStep?(): boolean
  /**
   * Like `prepareStep`, but loads ahead instead of waiting for the disk. If the next step needs data that is still
   * being read, it returns a promise, after which you should call it again. `for await` calls it automatically.
   */
  loadStep?(): boolean | Promise<void>
  /**
   * Returns the last deleted key that `prepareStep` has skipped, if any. Call it after `prepareStep` has returned
   * `false`. A new scan can resume `after` that key.
   */
  passedKey?(): Uint8Array | undefined
}

/** One write, as `Store.changes` yields it. */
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
  /** Sequence number of the write. Pass it as `since` to resume after this change. */
  readonly sequence: number
  /** Whether this write is the last of its atomic batch. It is also true for a single write. */
  readonly batchEnd: boolean
}

/** Options of `Store.changes`. */
export interface ChangesOptions extends AbortOptions {
  /**
   * Maximum number of changes to yield.
   * @default Infinity
   */
  limit?: number
  /**
   * Makes `for await` wait for new writes instead of ending after the newest one. The loop then throws when the signal
   * aborts or the store closes.
   * @default false
   */
  live?: boolean
}

/**
 * A store's writes in sequence order, with none missing. Iterate with `for` or `for await`. An iteration does not stop
 * the store from discarding old writes (see `changesBytes`), so a slow one may throw `CASKADE_TOO_OLD`.
 */
export interface Changes extends Iterable<Change>, AsyncIterable<Change> {}

/** The result of `Store.verify`. */
export interface VerifyReport {
  /** Number of files verified. */
  files: number
  /** Number of bytes verified. */
  bytes: number
  /** Number of records read, including overwritten ones that are still on disk. */
  records: number
  /**
   * One entry for each corrupt location, or none if every checksum matched. `isHealed` means that the file was
   * rewritten and no data was lost.
   */
  errors: { file: string; offset: number; message: string; isHealed?: boolean }[]
  /**
   * Unusable files that hold only redundant data, such as Bitcask hint files. No record is lost, and an open that needs
   * such a file rebuilds it.
   */
  unusable: { file: string; message: string }[]
}

/** A store's current statistics, as returned by `Store.stats`. */
export interface StoreStats {
  /** Sequence number of the newest write. */
  sequence: number
  /**
   * Number of writes since the store was created: `sequence` minus the numbers that `uniqueVersions` has skipped at
   * opens. If absent, it equals `sequence`.
   */
  writes?: number
  /** Estimated number of live keys. Overwritten and deleted records may distort it until compactions remove them. */
  keysEstimate: number
  /** Size of the store's data and log files, in bytes. */
  diskBytes: number
  /** Memory used outside the JavaScript heap, in bytes: memtables, indexes, filters and the block cache. */
  memoryBytes: number
  /** Why the store is read-only, or `undefined` if it is writable. */
  readOnlyReason: string | undefined
  /**
   * Why puts are currently rejected, such as a read-only store or a nearly full disk. `undefined` if puts are accepted.
   */
  writesRefused: string | undefined
  /** Backend-specific metrics by name, such as `lsm.level0.tables`. */
  details: Record<string, number>
}

/**
 * The clock by which a store's records expire. It follows the `clock` option, by default the system clock, but never
 * runs backwards: if that clock is set back, this one runs on ahead of it. All times of a store's records and history
 * are by this clock.
 */
export interface StoreClock {
  /**
   * Returns the store's time in milliseconds since the epoch. Compute expiry times from this value, because the system
   * clock may be behind it.
   */
  readonly now: () => number
  /** The value that `now` last returned, in milliseconds since the epoch. */
  readonly latestMs: number
  /** How far the store's time runs ahead of the system clock, in milliseconds. It is 0 unless that was set back. */
  readonly offsetMs: number
  /** The latest changes of `offsetMs`, oldest first. */
  readonly steps: ClockSteps
  /** For how long the store's time stands still, as after a small correction of the system clock, in milliseconds. */
  readonly behindMs?: number
  /**
   * Lets the store's time, which normally never decreases, fall back to the time of the `clock` option. Use it only on
   * a store that has never held a record.
   */
  forgetTime?(): void
  /**
   * Whether a record with this nonzero expiry time has expired. Once it has, it stays expired after the store is
   * reopened. Pass an earlier result of `now` as `nowMs` to evaluate against that time instead.
   */
  hasExpired(expiresAt: number, nowMs?: number): boolean
}

/**
 * Loads the blocks that a key needs ahead of a synchronous read. A server calls it before running a request, so that
 * its event loop does not block on the disk.
 */
export interface RecordLoader {
  /** Whether reads may need the disk. If `false`, the tables are in memory and `load` has nothing to do. */
  readonly isNeeded: boolean
  /**
   * Returns `undefined` if a read of the key `source[start, end)` would not block on the disk. Otherwise starts loading
   * a block and returns a promise, after which you should call `load` again. It neither throws nor rejects: the read
   * itself reports errors.
   */
  load(source: Uint8Array, start: number, end: number): Promise<void> | undefined
  /**
   * Whether a secondary index covers the key `source[start, end)`, so that every write to it also reads the old record.
   */
  isIndexed(source: Uint8Array, start: number, end: number): boolean
}

/**
 * Learns of each write to a store, in the call that makes it. The write may still fail or be rolled back. The methods
 * must not call the store.
 */
export interface WriteListener {
  /** A put or deletion of the key `source[start, end)`. `expiresAt` is 0 if no record with an expiry is put. */
  onKey(source: Uint8Array, start: number, end: number, expiresAt: number): void
  /** A write that may change any key from `gte` up to, but excluding, `lt`. Without `lt`, the range has no end. */
  onRange(gte: Uint8Array, lt?: Uint8Array): void
}

/**
 * An embedded key-value store, opened with `openStore`. Keys are 1 to 65,535 bytes and compare bytewise, and values are
 * up to 256 MiB. Reads return copies, except for the `borrow` calls, whose results are valid only until the next call
 * on the store.
 *
 * The LSM and Bitcask backends and `MemoryStore` implement this interface, and pass one conformance suite
 * (`testing/store-suite.ts`). Operational errors are `CaskadeError`s with a stable `code`. Invalid arguments throw a
 * `TypeError` or `RangeError` and change nothing.
 */
export interface Store extends AsyncDisposable {
  /** The clock by which records expire. Compute expiry times from `clock.now()`. */
  readonly clock: StoreClock
  /** The features that this store's backend supports. */
  readonly capabilities: StoreCapabilities
  /** Absolute path of the store's directory, or `':memory:'` for a `MemoryStore`. */
  readonly directory: string
  /**
   * Numbers the atomic batches, so that the B-tree page cache of collections (Redis hashes, lists and so on) can detect
   * rolled-back writes. Absent in a `MemoryStore`.
   */
  readonly batches?: Batches | undefined
  /** Online repair of corrupt data. Present only in an LSM store. */
  readonly healing?: StoreHealing
  /**
   * Bytes of tables that the background warm-up has yet to load and verify. LSM only. See `OpenOptions.warmupBytes`.
   */
  readonly warmupBytesLeft?: number
  /**
   * An estimate of the disk space that the live records take, in bytes. An LSM store counts records that are
   * overwritten or deleted until a compaction has merged them, or all of them above 2 GiB. It is 0 in a `MemoryStore`.
   */
  readonly liveBytes: number
  /**
   * Gives early warning of a full disk to an application that acknowledges writes before applying them, as a replica
   * does. It returns a function to poll. That function returns the disk-full error once free space is below twice the
   * threshold at which the store rejects puts, and otherwise `undefined`. The store's own threshold is unchanged.
   *
   * With `checksNow`, the function measures the free space immediately. Otherwise it uses the store's last measurement,
   * which is made about once per 256 KiB written.
   *
   * Because a replica writes more slowly, the store then also gives each write more room in its memtables.
   */
  keepMargin?(): (checksNow?: boolean) => Error | undefined
  /**
   * Set this while the application fsyncs a journal from which it can repeat all writes. The store then omits the timed
   * fsyncs of `durability: 'interval'`, which would write the same data a second time.
   */
  isJournaled?: boolean
  /**
   * Free disk space above which `keepMargin` gives no warning, even while a full memtable is flushed and the next one
   * fills up. LSM only.
   */
  readonly marginBytes?: number
  /**
   * Puts a value under the key `source[start, end)` even on a full disk, using the space reserved for deletions. It is
   * meant for small records, such as metadata and the application's tombstones under `softDeletes`. LSM only.
   */
  putReserved?(source: Uint8Array, start: number, end: number, value: Uint8Array): number
  /**
   * The store's metadata, history and indexes. Absent in a Bitcask store.
   *
   * Enabling history, creating an index or calling `catalog.change` switches the store to hybrid timestamps. Puts and
   * deletes then return those instead of sequence numbers, while `write` still returns a sequence number.
   */
  readonly catalog?: StoreCatalog
  /**
   * Access to the store's metadata for edits that must not enable history, indexes or hybrid timestamps, such as
   * changes to a server's users. Absent in a `MemoryStore`.
   */
  readonly bareCatalog?: Pick<StoreCatalog, 'value' | 'change'>
  /** Loads blocks from disk ahead of synchronous reads. Present only in an LSM store. */
  readonly loader?: RecordLoader | undefined
  /**
   * The newest sequence number, and the bytes written since the store was opened. Reading this property is much cheaper
   * than calling `stats`. Key eviction uses it.
   */
  readonly logged?: { readonly sequence: number; readonly bytesWritten: number }
  /**
   * Set this to be called with each key, `source[start, end)`, that `borrow` or `getEntry` finds. Eviction uses it to
   * track reads. The callback must not call the store.
   */
  onRead?: ((source: Uint8Array, start: number, end: number) => void) | undefined
  /** Set this to learn which keys may change. The server's client tracking uses it. */
  writeListener?: WriteListener | undefined

  /**
   * Returns a copy of the key's value, or `undefined` if the key is absent or expired. It blocks if the value must be
   * read from disk.
   *
   * @throws `CASKADE_CORRUPTION` if the data fails its checksum.
   * @throws `CASKADE_CLOSED` if the store or the snapshot is closed.
   */
  getSync(key: Uint8Array, options?: ReadOptions): Uint8Array | undefined
  /**
   * Resolves to a copy of the key's value, or to `undefined` if the key is absent or expired. The value is that of
   * the time of the call, and the event loop keeps running while it is read from disk.
   *
   * @throws `CASKADE_CORRUPTION` if the data fails its checksum. Corruption is never reported as a missing key.
   * @throws `CASKADE_CLOSED` if the store or the snapshot is closed.
   * @throws `TypeError` or `RangeError` unless the key is a `Uint8Array` of 1 to 65,535 bytes.
   * @example
   * ```ts
   * const value = await store.get(Buffer.from('user:1'))
   * if (value !== undefined) console.log(Buffer.from(value).toString())
   * ```
   */
  get(key: Uint8Array, options?: ReadOptions): Promise<Uint8Array | undefined>
  /**
   * Resolves to the values of `keys` in the same order, with `undefined` for absent keys. It is faster than calling
   * `get` for each key, and throws the same errors.
   */
  getMany(keys: readonly Uint8Array[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]>
  /**
   * Returns a copy of the key's value with the record's metadata, or `undefined` if the key is absent or expired. It
   * always verifies the checksum, so it is safe for read-modify-write.
   */
  getEntry(key: Uint8Array, options?: ReadOptions): Entry | undefined
  /**
   * Zero-copy read for hot paths: returns the record of the key `source[start, end)` without allocating, or `undefined`
   * if the key is absent or expired. The result is valid only until the next call on the store, including a step of a
   * scan.
   *
   * It verifies the record's checksum on every call, as `getEntry` and scans do. `borrowPlain`, `get`, `getSync` and
   * `getMany` skip that for mapped data that was already verified.
   */
  borrow(source: Uint8Array, start: number, end: number): BorrowedRecord | undefined

  /**
   * Returns a positive number that changes whenever the key is put, even if the record is then deleted or expires.
   * Compare two results to detect a write in between. Rarely, the number changes without a put. Numbers from different
   * opens of the store are not comparable.
   */
  putMark(key: Uint8Array): number

  /**
   * Looks up `count` keys together, so that their CPU cache misses overlap. Reading them next, in order, is faster.
   * `bounds` holds each key's start and end offset in `source`. Set `isForWrites` if the keys will only be written. It
   * changes no result, and never throws. Like a read, it ends the validity of a borrowed record.
   */
  prefetch(source: Uint8Array, bounds: Int32Array, count: number, isForWrites?: boolean): void

  /**
   * Stores a value under a key. The write is visible immediately, and the promise resolves once it is as durable as the
   * `durability` option requires and any `backpressure` pause has passed. Resolves to the record's sequence number, or
   * to its version once the store uses history or indexes.
   *
   * @throws `CASKADE_DISK_FULL` if the disk is nearly full. Nothing is written, and puts resume once space is freed.
   * @throws `CASKADE_READ_ONLY` if the store was opened read-only, or after a storage failure.
   * @throws `CASKADE_UNCERTAIN` if the fsync fails under `durability: 'sync'`. The write may or may not be on disk.
   * @throws `CASKADE_IO` or `CASKADE_EXHAUSTED` if a log file cannot be created or written.
   * @throws `CASKADE_CLOSED` if the store is closed.
   * @throws `TypeError` or `RangeError` if the key, the value or an option is invalid.
   * @example
   * ```ts
   * const expiresAt = store.clock.now() + 60_000
   * await store.put(Buffer.from('session:1'), Buffer.from('Ada'), { expiresAt })
   * ```
   */
  put(key: Uint8Array, value: Uint8Array, options?: WriteOptions): Promise<number>
  /**
   * Stores a value synchronously, with the same result as `put`. On return, the write is visible and survives a process
   * crash. Await `durable()` for the configured durability or `sync()` to survive a power loss, and `backpressure()` to
   * let compaction keep up.
   *
   * @throws `CASKADE_DISK_FULL` if the disk is nearly full. Nothing is written.
   * @throws `CASKADE_READ_ONLY` or `CASKADE_CLOSED` if the store is read-only or closed.
   * @throws `TypeError` or `RangeError` if the key, the value or an option is invalid.
   */
  putSync(key: Uint8Array, value: Uint8Array, options?: WriteOptions): number
  /**
   * Allocation-free `putSync` for hot paths, with the key and value given as slices of buffers. `stamp` is the record's
   * `version` or `writtenAt`, or 0 for neither.
   */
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
  /**
   * Deletes a key, whether or not it exists. It also works on a nearly full disk. Like `put`, it waits for the
   * configured durability, and resolves to the write's sequence number, or to its hybrid timestamp once the store uses
   * history or indexes.
   *
   * @throws `CASKADE_READ_ONLY` if the store was opened read-only, or after a storage failure.
   * @throws `CASKADE_UNCERTAIN` if the fsync fails under `durability: 'sync'`. The write may or may not be on disk.
   * @throws `CASKADE_DISK_FULL` if even the space reserved for deletions is used up.
   * @throws `CASKADE_CLOSED` if the store is closed.
   * @throws `TypeError` or `RangeError` unless the key is a `Uint8Array` of 1 to 65,535 bytes.
   * @example
   * ```ts
   * await store.delete(Buffer.from('user:1'))
   * console.log(await store.get(Buffer.from('user:1'))) // undefined
   * ```
   */
  delete(key: Uint8Array): Promise<number>
  /**
   * Deletes a key synchronously, with the same result as `delete`, but without waiting for `durable()` or
   * `backpressure()`.
   */
  deleteSync(key: Uint8Array): number
  /** Allocation-free `deleteSync` of the key `source[start, end)`, for hot paths. */
  deleteFrom(source: Uint8Array, start: number, end: number): number
  /**
   * Atomically deletes every record in a key range, and resolves like `delete`. An LSM store writes one range
   * tombstone, whose cost does not depend on the number of records unless the range covers part of a secondary index. A
   * Bitcask store scans and deletes each key. If no key can lie in the range, nothing is written.
   *
   * @throws `TypeError` if a bound is `undefined`. Omit the property to leave that side unbounded.
   * @throws `CASKADE_READ_ONLY`, `CASKADE_UNCERTAIN`, `CASKADE_DISK_FULL` or `CASKADE_CLOSED`, as `delete` does.
   * @example
   * ```ts
   * await store.deleteRange({ prefix: Buffer.from('session:') })
   * await store.deleteRange({ gte: Buffer.from('log:2025'), lt: Buffer.from('log:2026') })
   * ```
   */
  deleteRange(range: KeyRange): Promise<number>
  /**
   * Deletes a key range synchronously, with the same result as `deleteRange`, but without waiting for `durable()` or
   * `backpressure()`.
   */
  deleteRangeSync(range: KeyRange): number
  /**
   * Applies a batch of puts and deletes atomically: all take effect or none, even after a crash. The batch's records
   * get consecutive sequence numbers. Resolves to the last operation's number once the batch has the configured
   * durability.
   *
   * @throws `CASKADE_DISK_FULL` if the batch has a put and the disk is nearly full. Nothing is written.
   * @throws `CASKADE_READ_ONLY` if the store was opened read-only, or after a storage failure.
   * @throws `CASKADE_UNCERTAIN` if the fsync fails under `durability: 'sync'`. The batch may or may not be on disk.
   * @throws `CASKADE_CLOSED` if the store is closed.
   * @throws `TypeError` or `RangeError` if an operation is invalid, or the batch reaches about 1 GiB.
   * @example
   * ```ts
   * await store.write([
   *   { type: 'put', key: Buffer.from('user:2'), value: Buffer.from('Grace') },
   *   { type: 'delete', key: Buffer.from('user:1') },
   * ])
   * ```
   */
  write(batch: readonly BatchOperation[]): Promise<number>
  /**
   * Applies an atomic batch synchronously, with the same result as `write`, but without waiting for `durable()` or
   * `backpressure()`.
   */
  writeSync(batch: readonly BatchOperation[]): number
  /**
   * Runs the synchronous function `apply`, and returns its result. All writes that it makes to this store form one
   * atomic batch, even across a crash. `apply` sees its own writes, and if it throws, they are rolled back. A nested
   * `atomic` joins the outer batch. Await `durable()` afterwards for the configured durability.
   *
   * @throws `CASKADE_READ_ONLY` or `CASKADE_CLOSED` if the store is read-only or closed.
   * @throws `TypeError` if `apply` returns a promise. Its synchronous writes are rolled back.
   * @throws `RangeError` if the batch reaches about 1 GiB.
   * @example
   * ```ts
   * const key = Buffer.from('visits')
   * store.atomic(() => {
   *   const count = Number(Buffer.from(store.getSync(key) ?? Buffer.from('0')).toString())
   *   store.putSync(key, Buffer.from(String(count + 1)))
   * })
   * await store.durable()
   * ```
   */
  atomic<T>(apply: () => T): T
  /**
   * Atomically deletes every record, and frees the disk space. It also works on a nearly full disk.
   *
   * @throws `CASKADE_READ_ONLY` or `CASKADE_CLOSED` if the store is read-only or closed.
   * @throws `TypeError` if it is given an argument, or is called inside `atomic`. To delete a range, use `deleteRange`.
   */
  clear(): Promise<void>

  /**
   * Returns a promise that resolves once all writes so far are as durable as the `durability` option requires, or
   * `undefined` if they already are. Await it after synchronous writes.
   * @throws `CASKADE_UNCERTAIN` if the fsync fails, so that the writes may not be on disk.
   */
  durable(): Promise<void> | undefined
  /**
   * Fsyncs all writes so far, regardless of the `durability` option, so that they survive a power loss. Concurrent
   * calls share one fdatasync.
   *
   * @throws `CASKADE_UNCERTAIN` if the fsync fails. The store is then read-only until it is reopened.
   * @throws `CASKADE_CLOSED` if the store is closed.
   */
  sync(): Promise<void>
  /**
   * Returns a short pause for writers to await while flushes or compactions are behind, or `undefined` if none is
   * needed. Await it between synchronous writes.
   */
  backpressure(): Promise<void> | undefined
  /**
   * The delay in milliseconds that writes have accumulated, and that no `backpressure` pause has paid yet. See the
   * `blocksWriters` option for when it blocks the thread. Absent if the store never throttles.
   */
  readonly writeDelayMs?: number

  /**
   * Iterates over a consistent snapshot of the records in a key range. An LSM store yields them in key order and reads
   * only that range. A Bitcask store yields them unordered and reads all its keys, unless `prefix` contains a complete
   * hash tag, such as `{user1000}.`, which limits the scan to that tag's hash slot.
   *
   * @throws `CASKADE_CORRUPTION` during iteration if data fails its checksum. See the `onDamage` option.
   * @throws `CASKADE_CLOSED` if the store or the snapshot is closed.
   * @throws `TypeError` or `RangeError` if an option is invalid.
   * @example
   * ```ts
   * for await (const { key, value } of store.scan({ prefix: Buffer.from('user:'), limit: 100 })) {
   *   console.log(Buffer.from(key).toString(), Buffer.from(value).toString())
   * }
   * ```
   */
  scan(options?: ScanOptions & ReadOptions): Scan
  /**
   * Zero-copy `scan` for hot paths. Every step yields the same reused object, which is valid only until the next step
   * or the next call on the store.
   */
  borrowRange(options?: ScanOptions & ReadOptions): Iterable<BorrowedEntry> & Pick<Scan, 'prepareStep' | 'loadStep'>
  /**
   * Sorts a few thousand recent writes, and returns `true` when none remain. A scan otherwise begins by sorting
   * everything written since the last scan, which can block for a second. To avoid that, call this once per event loop
   * turn until it returns `true`. Concurrent writes help with the sorting, so the loop also ends under load.
   */
  prepareScan(): boolean
  /**
   * Compares two keys, which need not exist, in this store's scan order. Returns a negative number if `a` comes first,
   * a positive one if `b` does, and 0 if they are equal. The order never changes.
   */
  compareKeys(a: Uint8Array, b: Uint8Array): number
  /**
   * Iterates over all writes after the sequence number `since`, in order, by reading the write-ahead log. It ends at
   * the newest write unless `live` is set. Set the `changesBytes` option to retain writes after they are flushed.
   *
   * A change is only as durable as its write. If a power loss drops the last writes, later ones reuse their sequence
   * numbers, unless `uniqueVersions` is set.
   *
   * @throws `CASKADE_TOO_OLD` if some of the writes are no longer retained, or bypassed the log as with an LSM
   * `ingest`. The error's `oldest` is the smallest valid `since`.
   * @throws `CASKADE_CLOSED` if the store is closed.
   * @throws `TypeError` inside `atomic`, or `RangeError` unless `since` is a non-negative integer.
   * @example
   * ```ts
   * const since = store.stats().sequence
   * await store.put(Buffer.from('user:1'), Buffer.from('Ada'))
   * for (const change of store.changes(since)) console.log(change.sequence, change.type)
   * ```
   */
  changes(since: number, options?: ChangesOptions): Changes
  /**
   * Opens a point-in-time view of the current state, in O(1). Pass it to reads as `{ snapshot }`. Close it after use,
   * because it keeps overwritten records on disk.
   *
   * @throws `CASKADE_CLOSED` if the store is closed.
   * @throws `TypeError` inside `atomic`.
   * @example
   * ```ts
   * const key = Buffer.from('user:1')
   * const snapshot = store.snapshot()
   * await store.delete(key)
   * console.log(await store.get(key, { snapshot })) // the value from before the delete
   * snapshot.close()
   * ```
   */
  snapshot(): Snapshot
  /**
   * Estimates the disk space that a key range uses, in bytes, including the write-ahead log and overwritten records. An
   * LSM store computes it from indexes, accurate to a block or two at each end of the range. A Bitcask store samples
   * its keys.
   */
  approximateSize(range: KeyRange): number

  /**
   * Creates an independent copy of the store in a new or empty directory, while writes continue. The copy includes
   * every write made before the call, and is durable when the promise resolves. Files are hard-linked where the file
   * system allows, so the copy is fast and initially takes little space. An error or abort leaves no partial copy.
   *
   * @throws `CASKADE_IO` if the directory is not empty, or file I/O fails.
   * @throws `CASKADE_DISK_FULL` if there is no space for the copy.
   * @throws `CASKADE_READ_ONLY` after a storage failure. A store opened with `readOnly` can be checkpointed.
   * @throws `CASKADE_CLOSED` if the store is closed, or closes during the call.
   * @throws `TypeError` inside `atomic`, or for a `MemoryStore`.
   * @example
   * ```ts
   * import { openStore } from '@caskade/engine'
   *
   * await store.checkpoint('./checkpoint')
   * const copy = await openStore('./checkpoint', { readOnly: true })
   * await copy.close()
   * ```
   */
  checkpoint(directory: string, options?: AbortOptions): Promise<void>
  /**
   * Bulk-loads records atomically, and resolves to the sequence number that they all share. They are then durable, and
   * newer than every write made before the promise resolved. An LSM store writes them directly to tables, bypassing the
   * log. A Bitcask store accepts any key order, and writes one batch, which must be under 1 GiB.
   *
   * @throws `RangeError` if a key is repeated or, in an ordered store, the keys do not ascend. Nothing is written.
   * @throws `CASKADE_READ_ONLY` or `CASKADE_CLOSED` if the store is read-only or closed.
   */
  ingest(records: Iterable<IngestRecord> | AsyncIterable<IngestRecord>, options?: AbortOptions): Promise<number>
  /**
   * Flushes all records from the write-ahead log into tables (LSM) or finalized data files (Bitcask). Aborting cancels
   * only the wait, not the flush.
   */
  flush(options?: AbortOptions): Promise<void>
  /**
   * Compacts a key range, by default all keys, to reclaim the space of overwritten, deleted and expired records. A
   * Bitcask store merges all its files, regardless of the range.
   */
  compactRange(options?: CompactOptions): Promise<void>
  /**
   * Permanently raises the directory's format to `version`, by default 2. Releases that support only lower formats then
   * refuse to open the store and its checkpoints. Await it before you store data that those releases would misread.
   * Repeating the call has no effect.
   */
  raiseFormat(version?: 2 | 3 | 4 | 5 | 6 | 7 | 8): Promise<void>
  /**
   * Synchronously raises the directory's format, like `raiseFormat`. It may be called inside `atomic`. Absent if
   * the store has no files.
   */
  raiseFormatSync?(version?: 2 | 8): void
  /**
   * Whether the directory's on-disk format version is 2 or higher (see `raiseFormat`). Absent if the store has no
   * files.
   */
  readonly isFormatRaised?: boolean
  /** Returns the store's current statistics, such as its size on disk and estimated key count. */
  stats(): StoreStats
  /**
   * Reads every file and verifies its checksums, while the store stays open. Corruption is listed in the report rather
   * than thrown. A corrupt manifest is rewritten from memory.
   */
  verify(options?: AbortOptions): Promise<VerifyReport>
  /**
   * Flushes the write-ahead log, stops background work, closes open snapshots and releases the directory's lock.
   * Running checkpoints and ingests are aborted, and later reads and writes throw `CASKADE_CLOSED`. Closing again has
   * no effect.
   *
   * If the flush fails, the writes stay in the log for the next open, and `onEvent` receives `closed-unflushed`.
   *
   * @throws `CASKADE_IO` if the final manifest update fails. The lock is still released.
   * @example
   * ```ts
   * try {
   *   await store.put(Buffer.from('user:1'), Buffer.from('Ada'))
   * } finally {
   *   await store.close()
   * }
   * ```
   */
  close(): Promise<void>
}

/** A record for `Store.ingest`, with optional metadata. */
export interface IngestRecord extends WriteOptions {
  key: Uint8Array
  value: Uint8Array
}
/**
 * A storage backend.
 * - `lsm`: an LSM tree. Keys are ordered, and it suits any mix of reads, writes and scans.
 * - `bitcask`: an append-only log with an in-memory hash index of about 12 bytes per key. Keys are unordered, and a
 *   read takes one lookup.
 */
export type StoreKind = 'lsm' | 'bitcask'

/** Options of a call that can be cancelled. */
export interface AbortOptions {
  /** Cancels the operation, which then rejects with the signal's reason and leaves no partial result. */
  signal?: AbortSignal
}

/** Options of `Store.compactRange`. */
export interface CompactOptions extends AbortOptions {
  /**
   * Inclusive lower bound of the keys to compact.
   * @default undefined (from the first key)
   */
  gte?: Uint8Array
  /**
   * Exclusive upper bound of the keys to compact.
   * @default undefined (up to the last key)
   */
  lt?: Uint8Array
  /**
   * Called before the first compaction step and after each one, with the bytes of input files processed so far.
   * `totalBytes` is an estimate that can change.
   */
  onProgress?: (progress: { doneBytes: number; totalBytes: number }) => void
}

/**
 * Which failures an acknowledged write survives. See docs/internals/engine/durability.md.
 * - `os`: a process crash. A power loss loses what the kernel has not written back, often 30 seconds or more.
 * - `interval`: also a power loss, except for writes in the last `syncIntervalMs`.
 * - `sync`: also a power loss, because writes are acknowledged after an fsync.
 */
export type Durability = 'os' | 'interval' | 'sync'

/** Options of `openStore`. */
export interface OpenOptions extends LockWaitOptions {
  /**
   * The storage backend. A directory can be opened only with the backend that created it.
   * @default 'lsm'
   */
  store?: StoreKind
  /**
   * Which failures an acknowledged write survives.
   * - `'os'`: a process crash. A power loss loses what the kernel has not written back, often 30 seconds or more.
   * - `'interval'`: also a power loss, except for writes in the last `syncIntervalMs`.
   * - `'sync'`: also a power loss. Writes wait for an fsync, which concurrent writers share (group commit).
   * @default 'interval'
   */
  durability?: Durability
  /**
   * Interval between fsyncs, in milliseconds. It applies only with `durability: 'interval'`.
   * @default 1000
   */
  syncIntervalMs?: number
  /**
   * How much garbage (overwritten, deleted or expired records) the store may hold per byte of live data, from 0.1.
   * Files are sized for it, and writers are throttled beyond it. A higher ratio makes overwrites faster and uses more
   * disk. With `Infinity`, and in stores above 2 GiB, files have their full size. See docs/reference/disk-use.md.
   * @default 0.7
   */
  garbageRatio?: number
  /**
   * Size of a memtable and its write-ahead log segment in bytes, from 8 KiB to just under 2 GiB. LSM only.
   * @default follows the live data and the write rate, from 4 MiB to `memtableBytesMax`
   */
  memtableBytes?: number
  /**
   * Size in bytes to which the memtable may grow in a large store. It grows in multiples of `memtableBytes` or 64 MiB,
   * up to half the total size of the tables. A larger memtable reduces write amplification, but lengthens the replay
   * after a crash. LSM only.
   * @default `memtableBytes` if that is given, otherwise the smaller of 256 MiB and 1/32 of the memory limit
   */
  memtableBytesMax?: number
  /**
   * Factor, from 2 to 1024, by which each log segment is larger than the previous one. Segments start at 1 MiB after an
   * open, and grow up to `memtableBytes` or `dataFileBytes`. A higher factor causes fewer flushes in a burst of writes,
   * but makes a small store use more disk space.
   * @default 4
   */
  segmentGrowth?: number
  /**
   * Whether to shorten the first full-size log segment by a random amount, so that replicas receiving the same writes
   * flush at different times.
   * @default false
   * @group Advanced
   */
  staggersFlushes?: boolean
  /**
   * Bytes of write-ahead log to retain for `changes` after the store itself is done with them. Only entire segments are
   * retained, and each counts with its file size.
   * @default 0 (1 MiB in a `MemoryStore`)
   */
  changesBytes?: number
  /**
   * Size in bytes of the block cache, which serves the tables that are not memory-mapped. LSM only.
   * @default 64 MiB, or 256 MiB with `encryption`. Both shrink under a memory limit below 2 GiB.
   */
  cacheBytes?: number
  /**
   * Maximum bytes of tables to memory-map. The remaining tables are read with pread through the block cache. LSM only.
   *
   * Keep it below the machine's memory, because a store within this size reads ahead. Mapped pages count as the
   * process's resident memory, although the kernel reclaims them under memory pressure.
   * @default the memory limit minus a reserve of about 700 MiB, and at least 1 GiB
   */
  mappedBytes?: number
  /**
   * While the tables total at most this many bytes, a background thread preloads and verifies the mapped ones, so that
   * first reads are as fast as later ones. The thread does not keep the process alive. 0 disables the warm-up. LSM
   * only.
   * @default 0
   */
  warmupBytes?: number
  /**
   * Memory in bytes for the tables, their hash indexes and the row cache together. A store with larger tables reads
   * only the blocks that it needs, and keeps hot keys in the cache. 0 disables the indexes and the cache. A Bitcask
   * store whose files and index are larger reads only the pages of a record.
   * @default the memory limit minus a reserve of about 700 MiB, and at least half the limit
   */
  tableMemoryBytes?: number
  /**
   * LSM stores that are opened with the same object share one budget for each of `mappedBytes`, `warmupBytes`,
   * `tableMemoryBytes` and `cacheBytes`. This option is for Caskade's own server, and any release may change it.
   * @default undefined (each store has its own budgets)
   * @group Advanced
   */
  memoryGroup?: object
  /**
   * Keys that are rarely read. Tables that have only such keys count against no memory limit, so they take no memory
   * from the others. LSM only. This option is for Caskade's own server, and any release may change it.
   * @default undefined
   * @group Advanced
   */
  coldKeys?: { readonly gte: Uint8Array; readonly lt: Uint8Array }
  /**
   * Bloom filter bits per key, from 0 to 64. 10 bits give about 1 % false positives. LSM only.
   * @default 10
   */
  bloomBitsPerKey?: number
  /**
   * Compression of the values in tables. `'lz4'` stores a value compressed only if that saves over an eighth of its
   * size. LSM only.
   * @default 'lz4'
   */
  compression?: 'lz4' | 'none'
  /**
   * Target size of a table's data blocks in bytes, from 64 bytes to 1 MiB. LSM only.
   * @default 4096
   */
  blockBytes?: number
  /**
   * Size of a data file in bytes, from 8 KiB to just under 2 GiB. Bitcask only.
   * @default follows the live data and the write rate, from 4 to 128 MiB; less under a memory limit below 2 GiB or on a
   * small disk
   */
  dataFileBytes?: number
  /**
   * Target size in bytes of the tables (SSTables) that compactions write. LSM only.
   * @default 32 MiB, or less on a small disk
   */
  tableBytes?: number
  /**
   * What happens when a compaction finds a corrupt block. LSM only.
   * - `'set-aside'`: the table is quarantined while all others are still compacted. It is retried after a range
   *   deletion.
   * - `'stop'`: the store becomes read-only.
   * @default 'set-aside'
   * @group Advanced
   */
  damagedTables?: 'stop' | 'set-aside'
  /**
   * Whether to repair the store automatically, as `repairStore` does, if corruption prevents it from opening. A repair
   * may lose records, and sets `healing.wasRepaired`. LSM only.
   * @default false
   * @group Advanced
   */
  repairs?: boolean
  /**
   * Opens the store without changing any file or needing write permission. Writes throw `CASKADE_READ_ONLY`, and each
   * open replays the log into memory.
   *
   * Many processes can open a store read-only at the same time, but not while a writer has it open (`CASKADE_LOCKED`).
   * In that case, open a checkpoint.
   * @default false
   */
  readOnly?: boolean
  /**
   * Allows writing to a cluster member's directory, which otherwise opens read-only. Only the node that owns the
   * directory should set this.
   * @default false
   * @group Advanced
   */
  isMember?: boolean
  /**
   * Declares that the application deletes records by overwriting them with much smaller ones, such as its own
   * tombstones. The store then reclaims that space as it does for deletions. LSM only.
   * @default false
   * @group Advanced
   */
  softDeletes?: boolean
  /**
   * Permanently discards all writes after this sequence number when opening, as if the log ended there. A batch that
   * straddles it is discarded entirely. The open throws `CASKADE_TOO_OLD` if tables hold later writes, which
   * `beforeFlush` can prevent. LSM only.
   * @default undefined (all writes are kept)
   * @group Advanced
   */
  sequenceMax?: number
  /**
   * Awaited before writes move from the log into tables or a checkpoint, so that the application can fsync its own
   * journal first. Each call covers the writes made before it. If it rejects, those writes stay in the log, and it is
   * retried later.
   *
   * It may be called before `openStore` resolves. With this option, `ingest` waits for a call during which nothing is
   * written. LSM only.
   * @group Advanced
   */
  beforeFlush?: () => Promise<void>
  /**
   * How an LSM store throttles writers while flushes or compactions are behind.
   * - `true`: a synchronous write blocks its thread for up to 25 ms, unless the caller has awaited `backpressure()` in
   *   time.
   * - `false`, for servers whose writers all await `backpressure()`: writers share the same pauses, and the thread
   *   blocks only once a full second of pauses has accumulated.
   * @default true
   * @group Advanced
   */
  blocksWriters?: boolean
  /**
   * Prevents the reuse of sequence numbers, and so of versions, after the store loses writes to a power loss or a
   * repair, or is restored from a copy. To achieve this, the sequence jumps ahead at the first write after each reopen,
   * and `changes` cannot start before that open. Without this option, sequence numbers have no gaps.
   * @default false
   */
  uniqueVersions?: boolean
  /**
   * Whether to memory-map the store's files.
   * - `'on'`: maps files if the optional koffi dependency loads.
   * - `'off'`: uses pread and pwrite, with the same guarantees.
   * - `'auto'`: `'on'` in the main thread and `'off'` in worker threads, whose mappings would leak if a worker ended
   *   without `close`.
   * @default 'auto'
   */
  mmap?: 'auto' | 'on' | 'off'
  /**
   * Keys for encrypting the store's files with AES-256-GCM. An existing unencrypted store is rejected: convert it with
   * `encryptStore`. Encrypted tables are not memory-mapped, so `cacheBytes` defaults to 256 MiB. LSM only.
   * @default undefined (no encryption)
   */
  encryption?: EncryptionOptions | undefined
  /**
   * Returns the current time in milliseconds since the epoch. Setting it back neither revives expired records nor
   * stops others from expiring. See `StoreClock`.
   * @default Date.now
   */
  clock?: () => number
  /**
   * The owner of the offset that `clock` already includes. This option is for Caskade's own server, and any release may
   * change it.
   * @default the store's own
   * @group Advanced
   */
  time?: StoreTime | undefined
  /**
   * Timers and randomness for the history and background tasks. This option is for Caskade's own server and tests, and
   * any release may change it.
   * @default the real timers
   * @group Advanced
   */
  runtime?: Runtime | undefined
  /** Called with events to log, such as recovery, warm-up and failures. */
  onEvent?: (event: StoreEvent) => void
}

/** An event that a store or record log passes to `onEvent`, for logging. */
export interface StoreEvent {
  /** The event's severity. */
  level: 'info' | 'warn' | 'error'
  /** The event's stable name, such as `recovered`, `tail-cut`, `disk-full` or `read-only`. */
  name: string
  /** Event-specific fields, such as `reason` or `file`. */
  details: Record<string, string | number | undefined>
}
