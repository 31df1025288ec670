import type { BorrowedEntry, LostKeys, Scan, Store } from '@caskade/engine'
import type { Entry, EntryId } from './entry.js'
import type { KeyRanges } from './key-ranges.js'
import type { PartitionJournal } from './partition-journal.js'
import type { ResumePoint } from './resume-point.js'

/**
 * Where a node keeps the journals of its strong partitions, and what it must not forget of them. It is one log for all
 * partitions. Writes are visible at once, and survive the end of the process after `commit`. Only those before
 * `syncedLsn` survive the end of the machine; of the others, the newest are lost.
 */
export interface JournalStorage {
  /** The place of the next write. */
  readonly lsn: number
  /** Never falls. */
  readonly syncedLsn: number
  /** So many bytes this process has written. Tickets do not tell: they may leap. */
  readonly written: number
  /**
   * Whether the machine went down while the node ran, so that the newest writes may be missing, here and in the store.
   * It stays true for later opens until `markRecovered`.
   */
  readonly hadPowerLoss: boolean
  /** Records in the middle were missing at the start: promises, entries, or all of a partition. Soon forget what was before. */
  readonly isDamaged: boolean
  /** Of the format. */
  readonly version: number
  /** Call it when no member needs the earlier versions any more. */
  raiseVersion(version?: number): void
  /** All partitions have been saved with what follows from `hadPowerLoss` and `isDamaged`. */
  markRecovered(): void
  /** Earlier processes have reserved hybrid times up to this one: no lost entry has a later one. */
  readonly reservedTime: number
  /** Replaces earlier reservations. */
  reserve(time: number): void
  /** The latest time that was noted for readers of the history. 0: none. */
  readonly timeFloorMs: number
  saveTimeFloor(timeMs: number): void
  /** What earlier processes wrote. Call it once. */
  stored(): Iterable<StoredPartition>
  save(partition: number, state: PartitionState): void
  /**
   * Adds the entry that follows `before`, and replaces all others after that, unless it is the same entry once more.
   * `commit`: the last entry that is known to be committed. Returns the place of the entry in the log.
   */
  append(partition: number, before: EntryId, entry: Entry, commit: number): number
  /** The same for the entries of a block, all of them or none. Since version 2. Returns the place of the first one. */
  appendBlock(bytes: Uint8Array, start: number, end: number): number
  /** The place of the next entry of a block, after one of so many bytes. */
  offsetAfter(offset: number, bytes: number): number
  /** An entry that was appended and not forgotten. The caller may keep it. Throws if it is damaged. */
  read(offset: number): Entry
  /** What was written before survives the end of the process. Call it in each turn. */
  commit(): void
  /** The place of the next write when `commit` was called last. */
  readonly committedLsn: number
  /** Raises `syncedLsn`, at once or later. */
  sync(): void
  /** Later writes go to another file. So `trimBefore` can remove all that was written before. */
  rotate(): void
  /** Writes once more what the log has besides partitions. Call it with the last `save` before `trimBefore`. */
  rewriteMetadata(): void
  /**
   * Entries before `offset` are not needed any more. All partitions have been saved after them. Returns the first place
   * that can still be read.
   */
  trimBefore(offset: number): number
}

/** What an owner must not forget, besides the entries. */
export interface PartitionState {
  /** The highest term that it has promised. */
  readonly promisedTerm: number
  /** False after the machine went down and may have forgotten entries that were acknowledged. */
  readonly hasIntactLog: boolean
  /** The store has everything up to this entry, also after the end of the machine. */
  readonly applied: EntryId
  /** The last entry that is known to be committed. The store has it if only the process ended. */
  readonly commit: number
  /** The time of `applied`, or a later one. */
  readonly time: number
  /** The last entry of the journal. Others that were appended earlier do not belong to it any more. */
  readonly last: number
  /** The store has some records of the partition, but not those of any entry: they must be removed first. */
  readonly partial: boolean
  /** With it, these records may stay, unless the machine went down. */
  readonly resume?: ResumePoint | undefined
  /** Nobody knows what the records include. Unless it is whole, parts of the journal may be lost too. */
  readonly damaged: boolean
  /** Records with these keys may be missing or old, and deleted ones may be back. Since version 3. */
  readonly damagedRanges?: KeyRanges | undefined
}

export interface StoredPartition {
  readonly partition: number
  readonly state: PartitionState
  /** The last entry that was known to be committed. */
  readonly commit: number
  readonly journal: PartitionJournal
}

export type SaveResult = { readonly directory: string } | { readonly failure: string }

export type RecordReader = Pick<Store, 'borrow' | 'getEntry' | 'borrowRange' | 'prepareScan' | 'loader'> &
  Partial<Pick<Store, 'prefetch'>>

export type BorrowingScan = Iterator<BorrowedEntry> & Pick<Scan, 'prepareStep' | 'passedKey'>

/**
 * The records of the strong partitions of a node. They keep their own keys; `partitionOf` tells where they belong.
 *
 * What the store has on disk never depends on writes of `JournalStorage` that are not there: the journal is synced
 * before records leave the memory of the machine. So after its end the store may lack the newest entries, and they are
 * applied again. But it has nothing of an entry that the journal has lost.
 */
export interface StrongStore {
  readonly records: RecordReader
  partitionOf(key: Uint8Array, start: number, end: number): number
  /** Keys that begin with it belong to the partition. Those of hidden records do. */
  hiddenPrefix(partition: number): Uint8Array
  /** False: the partition has no hidden records, or only ones that expire. So there is no need to search for its locks. */
  mayHaveLocks(partition: number): boolean
  /** Does all writes, or none if it throws. Doing them again, in order, changes nothing. */
  apply(partition: number, number: number, entry: Entry): void
  /** The same for the entries of a block: all of them, or none. */
  applyBlock(bytes: Uint8Array, start: number, end: number): void
  /** Does writes of a snapshot, which have their own versions. */
  restore(writes: Uint8Array): void
  /** Rises with each write. */
  readonly ticket: number
  /** Writes up to this ticket survive the end of the machine. */
  readonly durableTicket: number
  /** Raises `durableTicket`, at once or later. */
  sync(): void
  /** Removes a record of a partition that this node gives up. */
  remove(key: Uint8Array, start: number, end: number): void
  /** The error for new values, if the disk is nearly full. The store still takes those of entries that are under way. */
  fullError(): Error | undefined
  /**
   * Saves all present records for an operator, and calls `done` when they are durable, at once or later (rule 43).
   * Absent: records are erased without that.
   */
  keep?(wallMs: number, done: (result: SaveResult) => void): void
  /** Where the store has met damage. A read that meets it sets this, and throws. */
  readonly damage: string | undefined
  /** Whether `discardDamaged` will follow damage. The node sets it. */
  willHeal: boolean
  /**
   * Removes the damage that it has met, or with `checksAll` all that there is, at once or later. Then it clears `damage` and
   * calls `done` in one step. Records with the `lost` keys may be missing or old, and deleted ones may be back. `undefined`: any may.
   */
  discardDamaged(checksAll: boolean, done: (lost: LostKeys | undefined) => void): void
}
