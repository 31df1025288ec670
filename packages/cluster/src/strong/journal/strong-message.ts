import type { Entry, EntryId } from './entry.js'
import type { KeyRange } from './key-ranges.js'
import type { ResumePoint } from './resume-point.js'

/** A message about one partition, in a term that names the leader. */
interface OfPartition {
  readonly partition: number
  readonly term: number
}

/** An appointed leader asks for a promise: to follow no leader of a lower term. */
export interface Ask extends OfPartition {
  readonly kind: 'ask'
}

export interface Promised extends OfPartition {
  readonly kind: 'promised'
  /** The last entry of its journal. */
  readonly last: EntryId
  /** False: the machine went down, and may have lost entries that it had acknowledged. */
  readonly whole: boolean
  /** Its records cannot be used. Unless it is whole, parts of its journal may be lost too: any other one is better. */
  readonly damaged: boolean
  /** Its journal is damaged, and it has saved its records, so they may be replaced. Since protocol 9. */
  readonly kept: boolean
  /** No leader before has used a later one in an answer, as far as this owner's leases allowed. */
  readonly time: number
}

/** The new leader asks an owner with a damaged journal to save its records. `Promised` answers it. Since protocol 9. */
export interface Keep extends OfPartition {
  readonly kind: 'keep'
}

/** The new leader asks the owner with the best journal for the entries after `after`. */
export interface Fetch extends OfPartition {
  readonly kind: 'fetch'
  readonly after: number
  readonly afterTerm: number
}

export interface Fetched extends OfPartition {
  readonly kind: 'fetched'
  readonly after: number
  readonly entries: readonly Entry[]
  /** The end of the journal. 0: it does not have the entries after `after` any more. */
  readonly last: number
}

/** Entries for an owner. Without any, it tells the commit number. */
export interface Append extends OfPartition {
  readonly kind: 'append'
  /** The entry before the first one here: an owner that does not have it cannot take them. */
  readonly before: number
  readonly beforeTerm: number
  readonly entries: readonly Entry[]
  readonly commit: number
  /** The leader's last entry, and the boot of the owner that the leader knew then. */
  readonly last: number
  readonly toBoot: number
}

/** The owner has the leader's entries up to `has`, and has applied those up to `applied`. */
export interface Appended extends OfPartition {
  readonly kind: 'appended'
  readonly has: number
  readonly applied: number
}

/** The owner lacks the entry `before`. It has everything up to `applied`. */
export interface Lacks extends OfPartition {
  readonly kind: 'lacks'
  readonly before: number
  readonly applied: number
  /** What it has of an unfinished snapshot. */
  readonly resume?: ResumePoint | undefined
}

/** A part of a snapshot: some records of the partition. */
export interface Piece extends OfPartition {
  readonly kind: 'piece'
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

/** The owner has taken the pieces before `next`. */
export interface Taken extends OfPartition {
  readonly kind: 'taken'
  readonly snapshot: number
  readonly next: number
}

/** The leader has stopped for good in this term, and needs no lease any more. */
export interface Release extends OfPartition {
  readonly kind: 'release'
}

/** Sent for all partitions that two nodes share. `known`: the last version of the list of promises. */
export interface Beat {
  readonly kind: 'beat'
  /** The process that asks. Another one has another clock. */
  readonly boot: number
  readonly sentMs: number
  readonly known: number
  /** The hybrid time at the leader. */
  readonly time: number
}

/** Grants leases on the partitions where this node follows the leader. */
export interface Beaten {
  readonly kind: 'beaten'
  readonly boot: number
  readonly sentMs: number
  readonly version: number
  /** The partitions and their terms. Absent if the leader knows this version. */
  readonly follows: ReadonlyMap<number, number> | undefined
  /** The disk of this node refuses writes, so it should not lead. */
  readonly refuses: boolean
}

/** "I may have forgotten entries, or my records are damaged: ask me again what I have." */
export interface Hello {
  readonly kind: 'hello'
  readonly boot: number
}

/** The new entries of a turn for one follower, of all partitions in which it is level. Since protocol 6. */
export interface Block {
  readonly kind: 'block'
  /** Of the leader, which numbers its blocks for this follower from 1 after each start. */
  readonly boot: number
  readonly number: number
  /** The entries of the blocks after `after`, up to `upTo`, are committed, but for those of the partitions `uncommitted`. */
  readonly after: number
  readonly upTo: number
  readonly uncommitted: readonly number[]
  /** See block-format.ts. Each follows an entry of its own term. The receiver may change them. */
  readonly entries: Uint8Array
}

/** The follower has the entries of a block, but for those of the partitions `refused`. */
export interface Took {
  readonly kind: 'took'
  readonly boot: number
  readonly number: number
  readonly refused: readonly number[]
  /** How many it has applied of the entries that the block named as committed. */
  readonly applied: number
}

/** Asks a follower to note a time, so that the leader can close it for readers of the history. Since protocol 6. */
export interface Note {
  readonly kind: 'note'
  readonly boot: number
  readonly round: number
  readonly timeMs: number
}

/** Each later promise of the follower has this time, or a later one. `version`: see `Beaten`. */
export interface Noted extends Omit<Note, 'kind'> {
  readonly kind: 'noted'
  readonly version: number
}

/** Asks for the records of these partitions in a range of keys. This and the following messages need protocol 8. */
export interface RangeRequest {
  readonly kind: 'rangeRequest'
  readonly id: number
  readonly range: KeyRange
  readonly partitions: readonly number[]
}

export interface RangeAnswer {
  readonly kind: 'rangeAnswer'
  readonly id: number
  /** The first part of the requested range. */
  readonly range: KeyRange
  /** Bytes that the source has read for it, in all partitions. */
  readonly readBytes: number
  readonly copies: readonly RangeCopy[]
}

/** The records of one partition in the range of a `RangeAnswer`. */
export interface RangeCopy {
  readonly partition: number
  readonly promised: number
  /** False: these are only the readable records. Some may be missing or old. */
  readonly isIntact: boolean
  /** The records include all entries up to `applied`, and none after `newest`. */
  readonly applied: number
  readonly newest: EntryId
  readonly writes: Uint8Array
}

/** The sender has damaged ranges in these partitions, and should not lead them. */
export interface Repairing {
  readonly kind: 'repairing'
  readonly partitions: readonly number[]
}

export interface PositionsRequest {
  readonly kind: 'positionsRequest'
}

/** By partition: the last entry that the sender has applied, and synced in its journal. */
export interface Positions {
  readonly kind: 'positions'
  readonly applied: readonly number[]
}

export type RepairMessage = RangeRequest | RangeAnswer | Repairing | PositionsRequest | Positions
export type PartitionMessage =
  | Ask
  | Promised
  | Keep
  | Fetch
  | Fetched
  | Append
  | Appended
  | Lacks
  | Piece
  | Taken
  | Release
export type StrongMessage = PartitionMessage | Beat | Beaten | Hello | Block | Took | Note | Noted | RepairMessage
