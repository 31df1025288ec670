import type { Entry, EntryId } from './entry.js'
import type { KeyRange } from './key-ranges.js'
import type { ResumePoint } from './resume-point.js'

/** Common fields of the messages about one partition. The term identifies the leader. */
interface PartitionHeader {
  readonly partition: number
  readonly term: number
}

/** A newly appointed leader asks a replica to promise that it will follow no leader of a lower term. */
export interface Prepare extends PartitionHeader {
  readonly kind: 'prepare'
}

/** A replica's promise, with the state of its journal. */
export interface PrepareAck extends PartitionHeader {
  readonly kind: 'prepareAck'
  /** The last entry of the replica's journal. */
  readonly last: EntryId
  /** False if the replica may have lost entries that it acknowledged, for example in a power loss. */
  readonly hasIntactLog: boolean
  /**
   * Whether the replica's records are unusable. If `hasIntactLog` is also false, its journal may have gaps, and the new
   * leader prefers any undamaged journal that has entries.
   */
  readonly damaged: boolean
  /**
   * Whether the replica has a damaged journal and has backed up its records in a store checkpoint, so that the new
   * leader's data may overwrite them.
   */
  readonly hasSavedRecords: boolean
  /**
   * The new leader's timestamps must continue from this hybrid time. No earlier leader has used a later time in a reply
   * while it held this replica's lease.
   */
  readonly time: number
}

/**
 * The new leader asks a replica with a damaged journal to back up its records in a local store checkpoint, before the
 * leader's data overwrites them. The response is a `PrepareAck`.
 */
export interface SaveRecords extends PartitionHeader {
  readonly kind: 'saveRecords'
}

/** The new leader requests the entries after `prevIndex` from the replica with the best journal. */
export interface FetchEntries extends PartitionHeader {
  readonly kind: 'fetchEntries'
  readonly prevIndex: number
  readonly prevTerm: number
}

export interface FetchEntriesResponse extends PartitionHeader {
  readonly kind: 'fetchEntriesResponse'
  readonly prevIndex: number
  readonly entries: readonly Entry[]
  /**
   * Last index of the responding replica's journal, or 0 if that journal no longer has the entries after `prevIndex`.
   */
  readonly last: number
}

/**
 * Replicates entries to a follower, like Raft's AppendEntries. Without entries, it is a probe or carries only the
 * commit index.
 */
export interface Append extends PartitionHeader {
  readonly kind: 'append'
  /** Index and term of the entry that precedes `entries`. A follower without that entry rejects the append. */
  readonly prevIndex: number
  readonly prevTerm: number
  readonly entries: readonly Entry[]
  readonly commit: number
  /**
   * The leader's last index, and the follower's boot number (its restart counter) as the leader knew it when sending
   * this append. A follower that lost entries in a restart has them all again once it reaches `last`, but only if the
   * append carries its current boot number: an older append may end before the lost entries (strong.md, rule 26).
   */
  readonly last: number
  readonly followerBoot: number
}

/**
 * The follower's log matches the leader's up to `matchIndex`, and the follower has applied the entries up to `applied`.
 */
export interface AppendAck extends PartitionHeader {
  readonly kind: 'appendAck'
  readonly matchIndex: number
  readonly applied: number
}

/**
 * The follower's log does not contain the append's preceding entry, `prevIndex`. The follower has all entries up to
 * `applied`.
 */
export interface AppendReject extends PartitionHeader {
  readonly kind: 'appendReject'
  readonly prevIndex: number
  readonly applied: number
  /** How much of an unfinished snapshot the follower already has, if any. */
  readonly resume?: ResumePoint | undefined
}

/** One chunk of a snapshot, with some of the partition's records. */
export interface SnapshotChunk extends PartitionHeader {
  readonly kind: 'snapshotChunk'
  /** Identifies the snapshot. */
  readonly snapshot: number
  /** Position of this chunk in the snapshot, starting at 0. */
  readonly index: number
  /** The leader's last applied entry when the snapshot began. A follower that has this entry needs no snapshot. */
  readonly from: EntryId
  /**
   * How much of the snapshot the follower has once it has stored the chunks before this one. In the first chunk, this
   * field is set only if the snapshot resumes an interrupted one.
   */
  readonly resume?: ResumePoint | undefined
  readonly writes: Uint8Array
  /** Set only in the last chunk: the snapshot includes the writes of all entries up to this one. */
  readonly end: EntryId | undefined
  /** In the last chunk, the entries after `end` that the records may already reflect. */
  readonly entries: readonly Entry[]
  /** Index and time of the leader's last entry. */
  readonly last: number
  readonly time: number
}

/** The follower has stored all chunks before `nextChunk`. */
export interface ChunkAck extends PartitionHeader {
  readonly kind: 'chunkAck'
  readonly snapshot: number
  readonly nextChunk: number
}

/** The leader has permanently stopped serving in this term, and releases its lease. */
export interface LeaseRelease extends PartitionHeader {
  readonly kind: 'leaseRelease'
}

/**
 * A leader's lease request, for all partitions that the two nodes share. `knownVersion` is the latest version of the
 * follower's `HeartbeatAck.followedTerms` that the leader has received.
 */
export interface Heartbeat {
  readonly kind: 'heartbeat'
  /** The leader's boot number. It identifies the process whose clock `sentMs` refers to. */
  readonly boot: number
  readonly sentMs: number
  readonly knownVersion: number
  /** The leader's hybrid time. */
  readonly time: number
}

/** Grants leases on the partitions in which the sender follows the leader. `boot` and `sentMs` echo the heartbeat. */
export interface HeartbeatAck {
  readonly kind: 'heartbeatAck'
  readonly boot: number
  readonly sentMs: number
  readonly version: number
  /**
   * Maps each partition in which the sender follows this leader to the term that it follows. `undefined` if the leader
   * already has this `version` of the map.
   */
  readonly followedTerms: ReadonlyMap<number, number> | undefined
  /** Whether the sender's disk refuses writes, so that the sender should not lead. */
  readonly refuses: boolean
}

/**
 * Sent by a follower that may have lost entries, or has damaged records. It asks the leader to find out again up to
 * which entry their logs match.
 */
export interface ResyncRequest {
  readonly kind: 'resyncRequest'
  readonly boot: number
}

/**
 * The batch of new entries that a leader sends to one follower in one event loop turn, across all partitions in which
 * the follower is caught up.
 */
export interface Block {
  readonly kind: 'block'
  /**
   * The leader's boot number (its restart counter). After each start, the leader numbers its `Block` messages to each
   * follower from 1.
   */
  readonly boot: number
  readonly number: number
  /**
   * Announces that the entries of the earlier `Block` messages numbered from `committedAfter` (exclusive) to
   * `committedUpTo` (inclusive) are committed, except those of the `uncommitted` partitions.
   */
  readonly committedAfter: number
  readonly committedUpTo: number
  readonly uncommitted: readonly number[]
  /**
   * The entries, encoded as in block-format.ts. Each has the same term as its predecessor. The receiver may modify
   * these bytes.
   */
  readonly entries: Uint8Array
}

/**
 * The follower has logged all entries of the `Block` message with this `number`, except those of the `refused`
 * partitions.
 */
export interface BlockAck {
  readonly kind: 'blockAck'
  readonly boot: number
  readonly number: number
  readonly refused: readonly number[]
  /**
   * The acknowledged `Block` message also announced earlier entries as committed. This is how many of those entries the
   * follower has applied.
   */
  readonly applied: number
}

/**
 * Asks a follower to log a lower bound on its future timestamps, so that the leader can tell change stream readers that
 * no earlier entry will follow.
 */
export interface TimeFloor {
  readonly kind: 'timeFloor'
  readonly boot: number
  readonly round: number
  readonly timeMs: number
}

/**
 * A follower's confirmation that it has logged `timeMs` as a lower bound on its future timestamps. Its promises to
 * later leaders will report at least that time. `version` identifies the list of partitions and terms that it currently
 * follows, as in `HeartbeatAck`.
 */
export interface TimeFloorAck extends Omit<TimeFloor, 'kind'> {
  readonly kind: 'timeFloorAck'
  readonly version: number
}

/** Requests the records of these partitions in a key range. */
export interface RangeRequest {
  readonly kind: 'rangeRequest'
  readonly id: number
  readonly range: KeyRange
  readonly partitions: readonly number[]
}

export interface RangeResponse {
  readonly kind: 'rangeResponse'
  readonly id: number
  /** The key range that this response covers. It starts where the requested range starts, but may end earlier. */
  readonly range: KeyRange
  /** Bytes that the source read for this response, across all partitions. */
  readonly readBytes: number
  readonly copies: readonly RangeCopy[]
}

/** The records of one partition in the range of a `RangeResponse`. */
export interface RangeCopy {
  readonly partition: number
  readonly promisedTerm: number
  /**
   * Whether the source's copy of the range is intact. If not, `writes` has only the readable records, and some may be
   * missing or stale.
   */
  readonly isIntact: boolean
  /** The records reflect all entries up to `applied`, and none after `newest`. */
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

/** For each partition, the last entry that the sender has applied and has fsynced in its journal. */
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
