import type { MemberNumber } from '../../port/identity.js'
import type { PartitionConfig } from '../../port/partition-config.js'
import { PendingWrites } from './pending-writes.js'
import type { Progress } from './progress.js'
import type { PrepareAck } from './strong-message.js'

/** The leadership of a partition in one term. It is only in memory. */
export class LeaderState {
  readonly partitionConfig: PartitionConfig
  readonly term: number
  /** The first of the terms in which this node has led without interruption. */
  readonly sinceTerm: number
  /** False while it asks for promises. */
  isLeading = false
  /** The number of the first entry of this term. */
  termStartIndex = 0
  /** Too few owners remembered everything: writes after this entry may be lost. */
  lostAfter: number | undefined
  /** No owner had sound records, and this one goes on with its own. */
  hasAdoptedDamage = false
  /** It has reported that it goes on with merged records (rule 41). */
  hasMerged = false
  /** Its records were damaged during this term. It commits the writes that wait, and then leaves. */
  isResigning = false
  /** The leader's own entries up to this one are synced. */
  syncedIndex = 0
  /** Those up to `end` are, once the storage has synced up to `lsn`. */
  syncing = { lsn: 0, end: 0 }
  requestedAtMs = Number.NEGATIVE_INFINITY
  /** How often in succession it has asked, and got too few promises. */
  prepareAttempts = 0
  /** How long it waits for the journal of another owner. Doubled after each vain attempt. */
  fetchTimeoutMs: number
  readonly promises = new Map<MemberNumber, PrepareAck>()
  /** The journal that this leader takes over. */
  source: RecoverySource | undefined
  /** Of each follower. A list, because a map would take two more cache misses. */
  progress: readonly Progress[]
  /** See `LeaderRole.followersOf`. */
  followers: { readonly learners: readonly MemberNumber[]; readonly members: readonly MemberNumber[] } | undefined
  readonly pending: PendingWrites
  /** Bytes of the entries that are neither committed nor packed. */
  pendingBytes = 0
  /**
   * Answers that wrote nothing, and need a lease: for each its id, the last entry that it depends on, the last entry of
   * the journal when it ran, its deadline.
   */
  readonly reads: number[]
  /** Leases of a majority run until then. */
  leasedUntilMs = Number.NEGATIVE_INFINITY

  /** `previous`: the same node's leadership in the term before, which goes on. */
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
  /** False: too few owners remember everything. Writes after the end of this journal may be lost. */
  readonly isCertain: boolean
  /** The entries after this number are to be fetched. */
  after: number
}
