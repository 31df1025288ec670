import type { BorrowedEntry, LostKeys, Scan, Store } from '@caskade/engine'
import type { Entry, EntryId } from './entry.js'
import type { KeyRanges } from './key-ranges.js'
import type { PartitionJournal } from './partition-journal.js'
import type { ResumePoint } from './resume-point.js'

/**
 * The write-ahead log of a node's strong partitions: one shared log with the journal entries and persistent state of
 * all partitions. `LogJournal` implements it on disk.
 *
 * Writes are readable immediately, and survive a crash after `commit`. Writes before `syncedLsn` also survive a power
 * loss. Beyond that LSN, a power loss may cut off the log's tail.
 */
export interface JournalStorage {
  /** Log sequence number (LSN) of the next write. */
  readonly lsn: number
  /** LSN up to which the log is fsynced. Never decreases. */
  readonly syncedLsn: number
  /** Total bytes that this process has written. LSNs cannot measure that, because they may jump. */
  readonly written: number
  /**
   * Whether a power loss ended an earlier process, so that the newest writes may be missing from both the log and the
   * store. Stays true across restarts until `markRecovered`.
   */
  readonly hadPowerLoss: boolean
  /**
   * Whether startup found records missing in the middle of the log: promises, entries, or entire partitions. The caller
   * should soon trim the old part of the log.
   */
  readonly isDamaged: boolean
  /** Sets `isDamaged`, because the log is an old copy. Call it before `stored`. */
  markDamaged(): void
  /**
   * Records that recovery from a power loss or log corruption is complete: the saved state of every partition now
   * reflects `hadPowerLoss` and `isDamaged`.
   */
  markRecovered(): void
  /**
   * Upper bound on entry times that earlier processes logged in advance, as a hybrid time. No lost entry has a later
   * time.
   */
  readonly reservedTime: number
  /** Logs in advance that no entry will have a hybrid time above `time`. This replaces earlier such bounds. */
  reserve(time: number): void
  /**
   * The latest lower bound on this node's future timestamps that was logged for change stream readers, or 0. See
   * `ClosedTimeTracker`.
   */
  readonly timeFloorMs: number
  saveTimeFloor(timeMs: number): void
  /** Returns the partitions that earlier processes wrote. Call it only once. */
  stored(): Iterable<StoredPartition>
  save(partition: number, state: PartitionState): void
  /**
   * Appends the entry that follows `before`, and returns its log offset. This supersedes all entries after `before`,
   * unless it merely rewrites an existing entry. `commit` is the partition's commit index.
   */
  append(partition: number, before: EntryId, entry: Entry, commit: number): number
  /**
   * Appends entries that are encoded as in block-format.ts, atomically, and returns the log offset of the first entry.
   */
  appendBlock(bytes: Uint8Array, start: number, end: number): number
  /**
   * Returns the log offset of the entry that follows the entry of size `bytes` at `offset`, within one `appendBlock`.
   */
  offsetAfter(offset: number, bytes: number): number
  /** Reads an entry that has not been trimmed. The caller may retain it. Throws if the entry is corrupt. */
  read(offset: number): Entry
  /**
   * Writes out buffered records without an fsync, so that they survive a process crash. Call it in each event loop
   * turn.
   */
  commit(): void
  /** The value of `lsn` at the last `commit`. */
  readonly committedLsn: number
  /** Starts an fsync, which advances `syncedLsn` immediately or later. */
  sync(): void
  /** Starts a new log file, so that `trimBefore` can remove everything written so far. */
  rotate(): void
  /**
   * Sets the size of the log's files, which are deleted only as a whole. `Infinity` selects the largest size. Call it
   * periodically, because replacing an oversized file takes several calls.
   */
  resize(fileBytes: number): void
  /** Returns the disk space that `trimBefore(offset)` would free, in bytes. */
  bytesBefore(offset: number): number
  /**
   * Logs again the node-wide log records, which belong to no partition, so that they survive a trim. Call it together
   * with the last `save` before `trimBefore`.
   */
  rewriteMetadata(): void
  /**
   * Allows the log before `offset` to be deleted, and returns the first offset that is still readable. All partition
   * states must have been saved after `offset`.
   */
  trimBefore(offset: number): number
}

/** A replica's persistent state apart from its entries, like Raft's hard state. */
export interface PartitionState {
  /** The highest term that the replica has promised. */
  readonly promisedTerm: number
  /** False if the replica may have lost entries that it acknowledged, for example in a power loss. */
  readonly hasIntactLog: boolean
  /** The last entry whose writes are durable in the store, even after a power loss. */
  readonly applied: EntryId
  /** The commit index. The store has all entries up to it after a crash, but not necessarily after a power loss. */
  readonly commit: number
  /** A hybrid time no earlier than that of `applied`. */
  readonly time: number
  /** Index of the journal's last entry. Previously logged entries with higher indexes have been truncated. */
  readonly last: number
  /**
   * Whether the store has only some of the partition's records, as during a snapshot or a deletion. Those records must
   * be deleted, unless `resume` lets a snapshot continue from them.
   */
  readonly partial: boolean
  /**
   * How much of an unfinished snapshot has arrived. After a restart, the records received so far are kept and the
   * snapshot continues from here, unless there was a power loss.
   */
  readonly resume?: ResumePoint | undefined
  /** Whether the records are untrustworthy. If `hasIntactLog` is false, parts of the journal may be lost too. */
  readonly damaged: boolean
  /** Key ranges in which records may be missing, stale or resurrected. */
  readonly damagedRanges?: KeyRanges | undefined
}

export interface StoredPartition {
  readonly partition: number
  readonly state: PartitionState
  /** The partition's commit index, as last written to the log. */
  readonly commit: number
  readonly journal: PartitionJournal
}

export type SaveResult = { readonly directory: string } | { readonly failure: string }

export type RecordReader = Pick<Store, 'borrow' | 'getEntry' | 'borrowRange' | 'prepareScan' | 'loader'> &
  Partial<Pick<Store, 'prefetch'>>

export type BorrowingScan = Iterator<BorrowedEntry> & Pick<Scan, 'prepareStep' | 'passedKey'>

/**
 * The state machine of a node's strong partitions: one store with the records of all partitions. Keys are stored
 * without a partition prefix, and `partitionOf` maps them to partitions. `EngineStrongStore` implements it on the
 * engine.
 *
 * The store is never ahead of the `JournalStorage` on disk, because the journal is fsynced before records are flushed.
 * After a power loss, the store may be missing the newest entries, which are then applied again, but it has nothing
 * from an entry that the journal lost.
 */
export interface StrongStore {
  readonly records: RecordReader
  /** Estimated size of the live records on disk, in bytes. */
  readonly liveBytes: number
  partitionOf(key: Uint8Array, start: number, end: number): number
  /**
   * Returns the key prefix of the partition's internal (hidden) records, such as locks. All keys with this prefix
   * belong to the partition.
   */
  hiddenPrefix(partition: number): Uint8Array
  /**
   * Returns false if the partition has no lock or outcome records of transactions, so that the scan for them can be
   * skipped.
   */
  mayHaveLocks(partition: number): boolean
  /**
   * Applies an entry's writes atomically: if this throws, nothing was written. Reapplying entries in order is
   * idempotent.
   */
  apply(partition: number, number: number, entry: Entry): void
  /** Applies entries that are encoded as in block-format.ts, as one atomic write. */
  applyBlock(bytes: Uint8Array, start: number, end: number): void
  /** Applies a write list whose records carry their own versions, as in a snapshot. */
  restore(writes: Uint8Array): void
  /** The store's log sequence number (LSN), which increases with each write. */
  readonly ticket: number
  /** LSN up to which the store is fsynced. Those writes survive a power loss. */
  readonly durableTicket: number
  /** Starts an fsync, which advances `durableTicket` immediately or later. */
  sync(): void
  /**
   * Whether writes should wait, because the store's background work is far behind. Further writes succeed, but may block
   * the event loop. The node gets a turn when the pause has ended.
   */
  isThrottled(): boolean
  /** Deletes a record of a partition whose data this node is discarding. */
  remove(key: Uint8Array, start: number, end: number): void
  /**
   * Returns the error with which to reject new values if the disk is nearly full. The store still accepts the entries
   * that are already in flight.
   */
  fullError(): Error | undefined
  /**
   * Saves a checkpoint of all records for an operator, and calls `done` once it is durable or has failed, possibly
   * synchronously (strong.md, rule 43). If this method is absent, records are erased without a checkpoint.
   */
  keep?(wallMs: number, done: (result: SaveResult) => void): void
  /** Where the store has found corruption, or `undefined`. A read that hits corruption sets this field and throws. */
  readonly damage: string | undefined
  /** Whether the node will respond to corruption by calling `discardDamaged`. Set by the node. */
  willHeal: boolean
  /**
   * Removes the corruption found so far. When finished, possibly synchronously, it clears `damage` and calls `done` in
   * one step. Records with the `lost` keys may be missing, stale or resurrected. If `lost` is `undefined`, any key may
   * be affected.
   */
  discardDamaged(done: (lost: LostKeys | undefined) => void): void
}
