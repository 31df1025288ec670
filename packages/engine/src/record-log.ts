import type { CorruptionError } from './errors.js'
import type { EncryptionOptions } from './key-ring.js'
import type { LockWaitOptions } from './lock-wait.js'
import type { StoreEvent, VerifyReport } from './store.js'

export interface RecordLogOptions extends LockWaitOptions {
  /** `off`: files are read and written by calls instead of mapped, with the same results. Default `auto`. */
  mmap?: 'auto' | 'on' | 'off'
  /**
   * Size of a segment. Default 64 MiB. `dropBefore` removes whole segments. A directory holds at most 2^24 of them
   * during its life.
   */
  segmentBytes?: number
  /** As the option of a store. */
  encryption?: EncryptionOptions | undefined
  /** Without it, the journal of a member of a cluster is refused. */
  isMember?: boolean
  onEvent?: (event: StoreEvent) => void
  /**
   * If given, damaged records do not keep the log from being opened: `records` leaves them out, and calls this at each
   * place where some are missing. It does so after each open, until `dropBefore` has removed their segment.
   */
  onDamage?: (error: CorruptionError) => void
}

/** Bytes of the log, without a copy. They are valid until the next call. */
export interface BorrowedBytes {
  bytes: Uint8Array
  start: number
  end: number
}

export interface PlacedRecord extends BorrowedBytes {
  place: number
}

/**
 * An append-only sequence of records in a directory of its own. A record is any bytes. Its place is a whole number that
 * names it until it is dropped. Places rise from record to record, also across restarts, and none is given twice, not
 * even that of a record which a power cut has taken. After a record of n bytes, at least n / 4 places are left out: the
 * caller may use them to name its parts.
 */
export interface RecordLog extends AsyncDisposable {
  readonly directory: string
  /**
   * Appends `source[start, end)`, and returns the place of the record. From the next `commit` on, the record survives
   * the end of the process. If it throws (the disk is full, or the log is read-only), nothing has changed.
   */
  append(source: Uint8Array, start: number, end: number): number
  /**
   * Adds `source[start, end)` to the last record. False: nothing has changed, because that record is committed, or there is
   * no room for more, or one of the two lengths is no multiple of 4. It throws as `append` does.
   */
  extend(source: Uint8Array, start: number, end: number): boolean
  /**
   * Commits all records appended so far: after a crash, all of them are there, or none. It costs one checksum, and
   * nothing if there are none. If it throws, the records are still there, and the next `commit` tries again.
   */
  commit(): void
  /**
   * The record at a place, committed or not. Returns the same object each time. It verifies the checksum of a
   * committed record; if that is wrong, it calls `onDamage` and throws. With `from` and `to`, only these bytes of the record
   * are sure to be verified, which is cheaper for a long one.
   */
  read(place: number, from?: number, to?: number): BorrowedBytes
  /** Verifies more bytes of the record that was just read. What `read` has returned stays valid. */
  verifyPart(place: number, from: number, to: number): void
  /**
   * The committed records from `from` on, or all of them, in order. Verifies their checksums. Yields the same object
   * each time.
   */
  records(from?: number): Iterable<PlacedRecord>
  /**
   * Verifies what an open needs besides the records. A damaged manifest is written anew from memory. A damaged header of a
   * segment also goes to `onDamage`.
   */
  verifyStructure(): VerifyReport['errors']
  /** All records lie before it. Later ones lie at it or after it. */
  readonly end: number
  /** All records before it survive the end of the machine. */
  readonly syncedEnd: number
  /**
   * Resolves when all committed records survive the end of the machine. Calls share syncs. After a sync has failed, the
   * log takes no more records until it is opened again.
   */
  sync(): Promise<void>
  /**
   * Says that records before `place` are no longer needed. It removes the segments that have only such records, but
   * never the one that takes new ones. It also works on a full disk.
   */
  dropBefore(place: number): void
  /** Commits, and begins a new segment. Then `dropBefore(end)` removes all records so far. */
  rotate(): void
  /** As `Store.raiseFormat`. */
  raiseFormat(version?: 2 | 3 | 4 | 5): Promise<void>
  /** Bytes on disk. */
  readonly bytes: number
  /**
   * Whether the newest records may be missing. False after a clean close, and after the death of the process if the log
   * ends where that process has noted in shared memory. It stays true for later opens until a record is committed: so
   * first write down what follows from the loss.
   */
  readonly lostUnsynced: boolean
  close(): Promise<void>
}
