import type { Entry, EntryId } from './entry.js'
import type { KeyRange } from './key-ranges.js'
import type { ResumePoint } from './resume-point.js'

/** A message about one partition, in a term that names the leader. */
interface PartitionHeader {
  readonly partition: number
  readonly term: number
}

/** An appointed leader asks for a promise: to follow no leader of a lower term. */
export interface Prepare extends PartitionHeader {
  readonly kind: 'prepare'
}

export interface PrepareAck extends PartitionHeader {
  readonly kind: 'prepareAck'
  /** The last entry of its journal. */
  readonly last: EntryId
  /** False: the machine went down, and may have lost entries that it had acknowledged. */
  readonly hasIntactLog: boolean
  /** Its records cannot be used. Unless it is whole, parts of its journal may be lost too: any other one is better. */
  readonly damaged: boolean
  /** Its journal is damaged, and it has saved its records, so they may be replaced. Since protocol 9. */
  readonly hasSavedRecords: boolean
  /** No leader before has used a later one in an answer, as far as this owner's leases allowed. */
  readonly time: number
}

/** The new leader asks an owner with a damaged journal to save its records. `PrepareAck` answers it. Since protocol 9. */
export interface SaveRecords extends PartitionHeader {
  readonly kind: 'saveRecords'
}

/** The new leader asks the owner with the best journal for the entries after `prevIndex`. */
export interface FetchEntries extends PartitionHeader {
  readonly kind: 'fetchEntries'
  readonly prevIndex: number
  readonly prevTerm: number
}

export interface FetchEntriesResponse extends PartitionHeader {
  readonly kind: 'fetchEntriesResponse'
  readonly prevIndex: number
  readonly entries: readonly Entry[]
  /** The end of the journal. 0: it does not have the entries after `prevIndex` any more. */
  readonly last: number
}

/** Entries for an owner. Without any, it tells the commit number. */
export interface Append extends PartitionHeader {
  readonly kind: 'append'
  /** The entry before the first one here: an owner that does not have it cannot take them. */
  readonly prevIndex: number
  readonly prevTerm: number
  readonly entries: readonly Entry[]
  readonly commit: number
  /** The leader's last entry, and the boot of the owner that the leader knew then. */
  readonly last: number
  readonly followerBoot: number
}

/** The owner has the leader's entries up to `matchIndex`, and has applied those up to `applied`. */
export interface AppendAck extends PartitionHeader {
  readonly kind: 'appendAck'
  readonly matchIndex: number
  readonly applied: number
}

/** The owner lacks the entry `prevIndex`. It has everything up to `applied`. */
export interface AppendReject extends PartitionHeader {
  readonly kind: 'appendReject'
  readonly prevIndex: number
  readonly applied: number
  /** What it has of an unfinished snapshot. */
  readonly resume?: ResumePoint | undefined
}

/** A part of a snapshot: some records of the partition. */
export interface SnapshotChunk extends PartitionHeader {
  readonly kind: 'snapshotChunk'
  /** Identifies the snapshot. */
  readonly snapshot: number
  /** Counts its pieces. */
  readonly index: number
  /** An entry that the snapshot contains. An owner that has it needs no snapshot. */
  readonly from: EntryId
  /** What the owner has before this piece. In the first piece: it goes on from an earlier snapshot. */
  readonly resume?: ResumePoint | undefined
  readonly writes: Uint8Array
  /** In the last piece: the records are those after this entry. */
  readonly end: EntryId | undefined
  /** In the last piece: entries after `end`, if the records may have something of them. */
  readonly entries: readonly Entry[]
  /** The leader's last entry, and its time. */
  readonly last: number
  readonly time: number
}

/** The owner has taken the pieces before `nextChunk`. */
export interface ChunkAck extends PartitionHeader {
  readonly kind: 'chunkAck'
  readonly snapshot: number
  readonly nextChunk: number
}

/** The leader has stopped for good in this term, and needs no lease any more. */
export interface LeaseRelease extends PartitionHeader {
  readonly kind: 'leaseRelease'
}

/** Sent for all partitions that two nodes share. `knownVersion`: the last version of the list of promises. */
export interface Heartbeat {
  readonly kind: 'heartbeat'
  /** The process that asks. Another one has another clock. */
  readonly boot: number
  readonly sentMs: number
  readonly knownVersion: number
  /** The hybrid time at the leader. */
  readonly time: number
}

/** Grants leases on the partitions where this node follows the leader. */
export interface HeartbeatAck {
  readonly kind: 'heartbeatAck'
  readonly boot: number
  readonly sentMs: number
  readonly version: number
  /** The partitions and their terms. Absent if the leader knows this version. */
  readonly followedTerms: ReadonlyMap<number, number> | undefined
  /** The disk of this node refuses writes, so it should not lead. */
  readonly refuses: boolean
}

/** "I may have forgotten entries, or my records are damaged: ask me again what I have." */
export interface ResyncRequest {
  readonly kind: 'resyncRequest'
  readonly boot: number
}

/** The new entries of a turn for one follower, of all partitions in which it is level. Since protocol 6. */
export interface Block {
  readonly kind: 'block'
  /** Of the leader, which numbers its blocks for this follower from 1 after each start. */
  readonly boot: number
  readonly number: number
  /** The entries of the blocks after `committedAfter`, up to `committedUpTo`, are committed, but for those of the partitions `uncommitted`. */
  readonly committedAfter: number
  readonly committedUpTo: number
  readonly uncommitted: readonly number[]
  /** See block-format.ts. Each follows an entry of its own term. The receiver may change them. */
  readonly entries: Uint8Array
}

/** The follower has the entries of a block, but for those of the partitions `refused`. */
export interface BlockAck {
  readonly kind: 'blockAck'
  readonly boot: number
  readonly number: number
  readonly refused: readonly number[]
  /** How many it has applied of the entries that the block named as committed. */
  readonly applied: number
}

/** Asks a follower to note a time, so that the leader can close it for readers of the history. Since protocol 6. */
export interface TimeFloor {
  readonly kind: 'timeFloor'
  readonly boot: number
  readonly round: number
  readonly timeMs: number
}

/** Each later promise of the follower has this time, or a later one. `version`: see `HeartbeatAck`. */
export interface TimeFloorAck extends Omit<TimeFloor, 'kind'> {
  readonly kind: 'timeFloorAck'
  readonly version: number
}

/** Asks for the records of these partitions in a range of keys. This and the following messages need protocol 8. */
export interface RangeRequest {
  readonly kind: 'rangeRequest'
  readonly id: number
  readonly range: KeyRange
  readonly partitions: readonly number[]
}

export interface RangeResponse {
  readonly kind: 'rangeResponse'
  readonly id: number
  /** The first part of the requested range. */
  readonly range: KeyRange
  /** Bytes that the source has read for it, in all partitions. */
  readonly readBytes: number
  readonly copies: readonly RangeCopy[]
}

/** The records of one partition in the range of a `RangeResponse`. */
export interface RangeCopy {
  readonly partition: number
  readonly promisedTerm: number
  /** False: these are only the readable records. Some may be missing or old. */
  readonly isIntact: boolean
  /** The records include all entries up to `applied`, and none after `newest`. */
  readonly applied: number
  readonly newest: EntryId
  readonly writes: Uint8Array
}

/** The sender has damaged ranges in these partitions, and should not lead them. */
export interface RepairNotice {
  readonly kind: 'repairNotice'
  readonly partitions: readonly number[]
}

export interface PositionsRequest {
  readonly kind: 'positionsRequest'
}

/** By partition: the last entry that the sender has applied, and synced in its journal. */
export interface PositionsResponse {
  readonly kind: 'positionsResponse'
  readonly applied: readonly number[]
}

export type RepairMessage = RangeRequest | RangeResponse | RepairNotice | PositionsRequest | PositionsResponse
export type PartitionMessage =
  | Prepare
  | PrepareAck
  | SaveRecords
  | FetchEntries
  | FetchEntriesResponse
  | Append
  | AppendAck
  | AppendReject
  | SnapshotChunk
  | ChunkAck
  | LeaseRelease
export type StrongMessage =
  | PartitionMessage
  | Heartbeat
  | HeartbeatAck
  | ResyncRequest
  | Block
  | BlockAck
  | TimeFloor
  | TimeFloorAck
  | RepairMessage
