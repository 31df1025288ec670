import type { MemberNumber } from '../../port/identity.js'
import type { PartitionConfig } from '../../port/partition-config.js'
import { PendingWrites } from './pending-writes.js'
import type { Progress } from './progress.js'
import type { PrepareAck } from './strong-message.js'

/**
 * Volatile state of this node's leadership of one partition in one term, from leader recovery until it steps down.
 * `LeaderRecovery` creates it, and `LeaderRole` maintains it.
 */
export class LeaderState {
  readonly partitionConfig: PartitionConfig
  readonly term: number
  /** First term of this node's uninterrupted leadership. */
  readonly sinceTerm: number
  /** False during leader recovery. */
  isLeading = false
  /** Index of the first entry of this term. */
  termStartIndex = 0
  /** Writes after this index may be lost, because too few logs were intact in recovery. Cleared once reported. */
  lostAfter: number | undefined
  /** Whether the leader continues with its own damaged records, because no replica had intact ones. */
  hasAdoptedDamage = false
  /**
   * Whether the leader has reported a possible loss because it continues with records merged from several corrupt
   * replicas (strong.md, rule 41).
   */
  hasMerged = false
  /**
   * Whether the leader's records were damaged during this term. Such a leader commits its pending writes and then steps
   * down.
   */
  isResigning = false
  /** Index up to which the leader's own entries are fsynced. */
  syncedIndex = 0
  /** The fsync in progress: entries up to index `end` are durable once the log is fsynced up to `lsn`. */
  syncing = { lsn: 0, end: 0 }
  /** When leader recovery last requested promises or received fetched entries. */
  requestedAtMs = Number.NEGATIVE_INFINITY
  /** Number of consecutive prepare rounds that got too few promises. */
  prepareAttempts = 0
  /** Timeout for fetching another replica's journal. Doubles after each failed attempt. */
  fetchTimeoutMs: number
  readonly promises = new Map<MemberNumber, PrepareAck>()
  /** The journal that the leader is adopting during recovery. */
  source: RecoverySource | undefined
  /** Replication progress of each follower. An array, because a map would cause two more cache misses. */
  progress: readonly Progress[]
  /** Cached result of `LeaderRole.followersOf`, with the learner list from which it was computed. */
  followers: { readonly learners: readonly MemberNumber[]; readonly members: readonly MemberNumber[] } | undefined
  readonly pending: PendingWrites
  /** Bytes of the uncommitted entries, except those on the replication fast path, which the `PartitionTable` counts. */
  pendingBytes = 0
  /**
   * Commands that wrote nothing and are waiting for a lease check. Each takes four numbers: its id, the last entry that
   * it read, the journal's last index when it ran, and its deadline.
   */
  readonly reads: number[]
  /** Cached time until which the leader holds leases from a majority, on `Leases.leaseClockMs`. */
  leasedUntilMs = Number.NEGATIVE_INFINITY

  /**
   * If this node also led the preceding term and continues without leader recovery, `previous` is its state from that
   * term.
   */
  constructor(partitionConfig: PartitionConfig, fetchTimeoutMs: number, previous?: LeaderState) {
    this.partitionConfig = partitionConfig
    this.term = partitionConfig.term
    this.fetchTimeoutMs = fetchTimeoutMs
    this.sinceTerm = previous?.sinceTerm ?? partitionConfig.term
    this.progress = previous?.progress ?? []
    this.pending = previous?.pending ?? new PendingWrites()
    this.pendingBytes = previous?.pendingBytes ?? 0
    this.reads = previous?.reads ?? []
  }

  progressOf(member: MemberNumber): Progress | undefined {
    const { progress } = this
    for (let i = 0; i < progress.length; i++) if (progress[i]!.member === member) return progress[i]
    return undefined
  }

  get continuesPreviousTerm(): boolean {
    return this.sinceTerm < this.term
  }
}

export interface RecoverySource {
  readonly from: MemberNumber
  /**
   * Whether the chosen journal is certain to have every acknowledged write. False if too few replicas have intact logs,
   * in which case writes after its last entry may be lost.
   */
  readonly isCertain: boolean
  /** Index after which entries remain to be fetched. */
  after: number
}
