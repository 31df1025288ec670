import type { CorruptionError } from '../errors/errors.js'
import type { EncryptionOptions } from './key-ring.js'
import type { LockWaitOptions } from './lock-wait.js'
import type { StoreEvent, VerifyReport } from './store.js'

/** Options of `openRecordLog`. */
export interface RecordLogOptions extends LockWaitOptions {
  /**
   * Whether to memory-map the log's files. `'on'` maps them if the optional koffi dependency loads. `'off'` uses pread
   * and pwrite, with the same guarantees. `'auto'` means `'on'` in the main thread and `'off'` in worker threads.
   * @default 'auto'
   */
  mmap?: 'auto' | 'on' | 'off'
  /**
   * Size of a segment file in bytes, from 8 KiB to just under 2 GiB. `dropBefore` deletes only entire segments. A
   * directory can create at most 2^24 segments over its lifetime.
   * @default 64 MiB, or less under a memory limit below 2 GiB or on a small disk
   */
  segmentBytes?: number
  /**
   * Keys for encrypting the log's files with AES-256-GCM. An existing unencrypted log is rejected: convert it with
   * `encryptStore`.
   * @default undefined (no encryption)
   */
  encryption?: EncryptionOptions | undefined
  /**
   * Allows opening a cluster member's journal, which otherwise fails with `CASKADE_READ_ONLY`. Only the node that owns
   * the directory should set this.
   * @default false
   * @group Advanced
   */
  isMember?: boolean
  /** Called with events to log, such as recovery and failures. */
  onEvent?: (event: StoreEvent) => void
  /**
   * Allows opening a log that has corrupt records. `records` then skips corrupt commits and calls this function for
   * each gap, on every open until `dropBefore` deletes the segment. `read` and `verifyStructure` also report corruption
   * here.
   * @default undefined (corruption fails the open or the iteration)
   */
  onDamage?: (error: CorruptionError) => void
}

/** A zero-copy view of a record, which is `bytes[start, end)`. It is valid only until the next call on the log. */
export interface BorrowedBytes {
  /** Buffer that contains the record. It belongs to the log, so do not modify it. */
  bytes: Uint8Array
  /** Start offset of the record in `bytes`. */
  start: number
  /** End offset of the record in `bytes`, exclusive. */
  end: number
}

/** A zero-copy view of a record with its log sequence number, as `RecordLog.records` yields it. */
export interface PlacedRecord extends BorrowedBytes {
  /** The record's log sequence number, as returned by `append`. */
  place: number
}

/**
 * A standalone write-ahead log: an append-only sequence of byte strings in its own directory. Open one with
 * `openRecordLog`.
 *
 * Each record is identified by its *place*, an integer log sequence number. Places increase from record to record, also
 * across restarts, and are never reused, even if a power loss drops the record. A record of n bytes is followed by at
 * least n / 4 unused places, which the caller may use to address parts of the record.
 */
export interface RecordLog extends AsyncDisposable {
  /** Absolute path of the log's directory. */
  readonly directory: string
  /**
   * Appends `source[start, end)` as a record, and returns its place (log sequence number). The record survives a
   * process crash after the next `commit`, and a power loss after the `sync` that follows. If the call throws, nothing
   * was appended.
   *
   * @throws `CASKADE_DISK_FULL`, `CASKADE_IO` or `CASKADE_EXHAUSTED` if a segment cannot be created or extended.
   * @throws `CASKADE_READ_ONLY` after a storage failure, until the log is reopened.
   * @throws `CASKADE_CLOSED` if the log is closed.
   * @throws `RangeError` if the record exceeds 256 MiB, or the uncommitted records reach about 1 GiB.
   * @example
   * ```ts
   * const entry = Buffer.from('first entry')
   * const place = log.append(entry, 0, entry.length)
   * log.commit() // survives a process crash from here on
   * await log.sync() // survives a power loss from here on
   * console.log(place < log.syncedEnd) // true
   * ```
   */
  append(source: Uint8Array, start: number, end: number): number
  /**
   * Appends `source[start, end)` to the last record, and returns whether it did. It returns `false` and changes nothing
   * if that record is already committed, if there is no space for the bytes, or if either length is not a multiple of
   * 4.
   * @throws `CASKADE_READ_ONLY` after a storage failure, or `CASKADE_CLOSED` if the log is closed.
   */
  extend(source: Uint8Array, start: number, end: number): boolean
  /**
   * Atomically commits all records appended so far: a crash preserves all of them or none. It computes one checksum and
   * does not fsync. With no new records, it does nothing. If it throws, the records remain pending, and the next
   * `commit` retries.
   * @throws `CASKADE_READ_ONLY` after a storage failure, until the log is reopened.
   */
  commit(): void
  /**
   * Returns a zero-copy view of the record at `place`, whether or not it is committed. The result is a reused object,
   * valid until the next call on the log.
   *
   * A committed record's checksum is verified on every read. If the offsets `from` and `to` within the record are
   * given, only that range is guaranteed to be verified, which is faster for a long record. The view still covers the
   * entire record.
   *
   * @throws `CASKADE_CORRUPTION` if the checksum does not match. `onDamage` is called first.
   * @throws `CASKADE_CLOSED` if the log is closed.
   * @throws `RangeError` if `place` was dropped or lies beyond the end of the log.
   * @example
   * ```ts
   * const entry = Buffer.from('first entry')
   * const place = log.append(entry, 0, entry.length)
   * const { bytes, start, end } = log.read(place)
   * console.log(Buffer.from(bytes.subarray(start, end)).toString()) // first entry
   * ```
   */
  read(place: number, from?: number, to?: number): BorrowedBytes
  /**
   * Verifies another byte range, `from` to `to`, of the record that was just read. The view that `read` returned stays
   * valid.
   * @throws `CASKADE_CORRUPTION` if the checksum does not match.
   */
  verifyPart(place: number, from: number, to: number): void
  /**
   * Iterates over the committed records in order, starting at the place `from`, or at the oldest record. It verifies
   * their checksums. Every step yields the same reused object, so copy any bytes that you keep.
   *
   * @throws `CASKADE_CORRUPTION` during iteration if a commit is corrupt, unless the `onDamage` option is set.
   * @throws `CASKADE_CLOSED` during iteration if the log is closed.
   * @example
   * ```ts
   * for (const { place, bytes, start, end } of log.records()) {
   *   console.log(place, Buffer.from(bytes.subarray(start, end)).toString())
   * }
   * ```
   */
  records(from?: number): Iterable<PlacedRecord>
  /**
   * Verifies the metadata that the next open needs, and returns the errors found. A corrupt manifest is rewritten from
   * memory. A corrupt segment header is also reported to `onDamage`.
   */
  verifyStructure(): VerifyReport['errors']
  /**
   * The place (log sequence number) at which the log ends. All existing records lie before it, and future records at or
   * after it.
   */
  readonly end: number
  /** The place (log sequence number) up to which the log is fsynced. Earlier records survive a power loss. */
  readonly syncedEnd: number
  /**
   * Fsyncs all committed records, so that they survive a power loss. Concurrent calls share one fsync.
   * @throws `CASKADE_UNCERTAIN` if the fsync fails. The log then rejects appends until it is reopened.
   */
  sync(): Promise<void>
  /**
   * Truncates the front of the log: deletes the segments that hold only records before `place`. The active segment is
   * never deleted, so some earlier records may remain. It also works on a full disk.
   */
  dropBefore(place: number): void
  /**
   * Commits pending records and starts a new segment, after which `dropBefore(log.end)` deletes all existing records.
   */
  rotate(): void
  /**
   * Limits new segments to `segmentBytes`, or to the option of that name if it is smaller. Call it periodically, with no
   * uncommitted records: an active segment of more than twice that size is then replaced as soon as a smaller one is
   * ready, so that `dropBefore` can delete it.
   *
   * @throws `RangeError` if `segmentBytes` is below 8 KiB.
   */
  resize(segmentBytes: number): void
  /** Returns the disk space that `dropBefore(place)` would free, in bytes. */
  bytesBefore(place: number): number
  /**
   * Permanently raises the directory's format to `version`, by default 2. Releases that support only lower formats then
   * refuse to open it. Await it before you append records that those releases would misread.
   */
  raiseFormat(version?: 2 | 3 | 4 | 5 | 6 | 7 | 8): Promise<void>
  /** Size of the log on disk, in bytes. */
  readonly bytes: number
  /**
   * Whether the newest commits may have been lost before this open, as after a power loss. It is `false` after a clean
   * close, and after a process crash if the log reaches the end position that the process recorded in shared memory.
   *
   * It stays `true` on later opens until a record is committed, so persist any consequences of the loss first.
   */
  readonly lostUnsynced: boolean
  /**
   * Commits pending records, fsyncs the log and releases the directory's lock. A failure to commit or fsync is reported
   * to `onEvent` as `closed-unsynced`. Closing again has no effect.
   */
  close(): Promise<void>
}
