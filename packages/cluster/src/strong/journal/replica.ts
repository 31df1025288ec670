import type { MemberNumber } from '../../port/identity.js'
import type { PartitionConfig, PartitionConfigs } from '../../port/partition-config.js'
import type { PartitionCopy } from '../../port/partition-copy.js'
import { type EntryId, noEntry } from './entry.js'
import type { IncomingSnapshot } from './follower-role.js'
import { type KeyRanges, noRanges } from './key-ranges.js'
import type { LeaderState } from './leader-state.js'
import type { GrantedLease } from './leases.js'
import type { Locks } from './locks.js'
import type { PartitionJournal } from './partition-journal.js'
import { column, PartitionTable } from './partition-table.js'
import type { ResumePoint, RetainedKeys } from './resume-point.js'
import type { RangeDeleter } from './store-pass.js'

/**
 * This node's state for one strong partition of which it is, or was, a voting replica or a learner: promise, journal,
 * commit index, configuration, and any leadership, snapshot or repair in progress.
 *
 * `StrongNode` owns one instance per partition. The persistent fields are changed through `ReplicaData`, and the hot
 * counters live in the `PartitionTable`. Committed entries are applied immediately, so `commit` is also the applied
 * index.
 */
export class Replica {
  readonly partition: number
  readonly #table: PartitionTable
  readonly #line: number
  readonly journal: PartitionJournal
  /**
   * The highest promised term. Entries and requests of lower terms are rejected. It is kept even after the partition's
   * data is dropped.
   */
  promisedTerm = 0
  /** The leader of the promised term, or 0 if unknown, as after a restart. */
  leader: MemberNumber = 0
  /** The highest term for which a promise was requested. While it exceeds `promisedTerm`, no leases are granted. */
  requestedTerm = 0
  /** The last term whose leader has released its lease. */
  releasedTerm = 0
  /**
   * Highest index whose writes may be in the store, for example from an earlier process. Until `commit` reaches it, the
   * records may mix several states.
   */
  maybeAppliedIndex = 0
  /** The commit index found in the log at startup, up to which an earlier process applied entries. */
  recoveredCommit = 0
  /** The last entry whose writes the store has fsynced. */
  lastSynced: EntryId = noEntry
  /** False if the replica may have lost entries that it acknowledged, for example in a power loss. */
  hasIntactLog = true
  /** Whether the replica has had all of a leader's entries at some point since the node started. */
  wasCaughtUp = false
  /** True from startup until this node has led the partition or caught up with its leader. */
  isRejoining = false
  /**
   * The commit index in the leader's latest append, and the time since which this replica has lagged behind the
   * leader's commit index.
   */
  leaderCommit = 0
  laggingSinceMs = 0
  /**
   * Whether the store has an incomplete set of records that corresponds to no entry. Those records must be deleted,
   * unless there is a `resume` point.
   */
  partial = false
  /**
   * How much of an unfinished snapshot this replica has. The partial records are kept, and a later snapshot supplies
   * the rest.
   */
  resume: ResumePoint | undefined
  /**
   * Whether the records are untrustworthy. If `hasIntactLog` is false, so is the journal. Both are discarded as soon as
   * another node leads.
   */
  damaged = false
  /** Key ranges with untrustworthy records, as saved in the journal (rule 39). */
  damagedRanges: KeyRanges = noRanges
  /** The part of `damagedRanges` that still has to be fetched. The rest is repaired, and waits for a store fsync. */
  unrepaired: KeyRanges = noRanges
  /** While the replica is `damaged`: the keys that this process knows to be unaffected, if any. */
  intactKeys: RetainedKeys | undefined
  /**
   * While this replica is `damaged`: the other replicas that, as new leader, tried to fetch its entries but were too
   * far behind. When appointed, this node does not propose them as leader instead.
   */
  laggingReplicas: readonly MemberNumber[] = []
  /** The `LastCopySaver` checkpoint that holds this replica's records as of index `commit`. */
  checkpoint: { readonly commit: number; readonly progress: { readonly isDurable: boolean } } | undefined
  partitionConfigs: PartitionConfigs = []
  /** The newest configuration, and whether this node is a voting replica in it. */
  partitionConfig: PartitionConfig | undefined
  isInConfig = false
  /** Non-voting replicas, which receive entries but count in no quorum. */
  learners: readonly MemberNumber[] = []
  leaderState: LeaderState | undefined
  /** The lock table, loaded lazily by `locksOf`. */
  locks: Locks | undefined
  /** The background deletion of discarded records, while one is running. */
  rangeDeleter: RangeDeleter | undefined
  /**
   * Store LSN that must be fsynced to make a change of the partition's records durable: either their deletion, or a new
   * leader's decision to continue with its damaged records.
   */
  storeLsn = 0
  /** The snapshot being received, if any. */
  incomingSnapshot: IncomingSnapshot | undefined
  /**
   * Commands that are waiting for an entry to commit. Empty while the fast path keeps them in the `EntryRing` instead
   * (see `unpack`).
   */
  readonly waiters: CommitWaiter[] = []
  /** LSN of the promise. Messages about the partition are held back until the log is fsynced up to it. */
  promiseLsn = 0
  /**
   * LSN that must be fsynced before entries count as stored. It covers the first entry of the journal's last term (rule
   * 19) and the logged upper bound on the entries' times (`ReservedTimes`).
   */
  termLsn = 0
  /** Whether `ReplicaScheduler` must process the partition at the end of this event loop turn. */
  isDirty = false
  /** Whether the partition has unfinished work, so that `ReplicaScheduler` polls it. */
  isActive = false
  /** Whether a read-only command has run in this event loop turn. */
  hasReads = false
  /** Time before which polling can skip the partition. */
  idleUntilMs = 0
  /**
   * The last lease granted on the partition, once renewal has stopped. If `undefined`, the per-leader lease in `Leases`
   * applies.
   */
  lastLease: GrantedLease | undefined
  /** Counter that increases when a record may have been deleted or expired. See `CommandView.absentVersion`. */
  removals = 0
  /**
   * Earliest time at which a record may disappear through expiry, counting only records written since `removals` last
   * increased. Deleting a record sets it to 0.
   */
  nextRemovalAtMs = Number.POSITIVE_INFINITY

  constructor(partition: number, journal: PartitionJournal, table = new PartitionTable()) {
    this.partition = partition
    this.journal = journal
    this.#table = table
    this.#line = journal.moveTo(table, partition)
    this.invalidateFastPaths()
  }

  get needsRepair(): boolean {
    return this.damagedRanges.length > 0
  }

  /** The commit index: the last entry known to be committed. All entries up to it have been applied. */
  get commit(): number {
    // `trunc` yields a V8 small integer. Otherwise every field that stores the value would allocate a heap number.
    return Math.trunc(this.#table.numbers[this.#line + column.commit]!)
  }

  set commit(number: number) {
    this.#table.numbers[this.#line + column.commit] = number
  }

  /** Hybrid time of the last applied entry, or 0 if unknown, as it may be after a restart. */
  get appliedTime(): number {
    return this.#table.numbers[this.#line + column.appliedTime]!
  }

  set appliedTime(time: number) {
    this.#table.numbers[this.#line + column.appliedTime] = time
  }

  /** The partition's hybrid clock: at least the time of every entry. New entries get later times. */
  get time(): number {
    return this.#table.numbers[this.#line + column.time]!
  }

  set time(time: number) {
    this.#table.numbers[this.#line + column.time] = time
  }

  /** Highest index that this process has acknowledged in the promised term. */
  get acknowledged(): number {
    return this.#table.numbers[this.#line + column.acknowledged]!
  }

  set acknowledged(number: number) {
    this.#table.numbers[this.#line + column.acknowledged] = number
  }

  /**
   * Caches the term whose entries the replica may accept from multi-partition batches without further checks. See
   * `BlockReceiver`.
   */
  set blockTerm(term: number) {
    this.#table.numbers[this.#line + column.blockTerm] = term
  }

  /**
   * Caches the time, on `Leases.leaseClockMs`, until which the leader may answer reads immediately. See
   * `LeaderRole.readNow`.
   */
  set readsUntilMs(clockMs: number) {
    this.#table.numbers[this.#line + column.readsUntilMs] = clockMs
  }

  /**
   * Clears the cached `blockTerm` and `readsUntilMs`, and converts uncommitted entries back to objects (`unpack`). Call
   * it when a precondition of these fast paths changes. They are re-established on demand.
   */
  invalidateFastPaths(): void {
    this.blockTerm = -1
    this.readsUntilMs = Number.NEGATIVE_INFINITY
    this.unpack()
  }

  /**
   * Converts a packed partition back to objects, which all code outside the fast path needs.
   *
   * While all followers are caught up, a leader keeps a partition packed: its uncommitted entries and the commands
   * waiting for them exist only as rows of the `EntryRing`.
   */
  unpack(): void {
    if (this.#table.isPacked(this.partition)) this.#unpack()
  }

  #unpack(): void {
    const { numbers, ring } = this.#table
    const line = this.#line
    if (this.leaderState !== undefined) this.leaderState.pendingBytes += Math.trunc(numbers[line + column.packedBytes]!)
    numbers[line + column.packedTerm] = 0
    numbers[line + column.packedBytes] = 0
    const { journal, commit, waiters } = this
    if (journal.last === commit) return
    const serials = [numbers[line + column.packedLast]! | 0]
    while (serials.length < journal.last - commit) serials.push(ring.previous(serials.at(-1)!))
    journal.cacheEntries(serials.reverse().map((serial) => ring.entry(serial)))
    for (const serial of serials) {
      const deadlineMs = ring.deadlineMs(serial)
      waiters.push({
        id: ring.id(serial),
        number: ring.number(serial),
        term: ring.term(serial),
        wrote: true,
        deadlineMs,
      })
    }
  }
}

export interface CommitWaiter {
  readonly id: number
  /** Index and term of the awaited entry. If another entry commits at this index, the awaited entry never will. */
  readonly number: number
  readonly term: number
  /** Whether the command wrote the entry, as opposed to only reading it. */
  readonly wrote: boolean
  readonly deadlineMs: number
}

/** Whether corruption may have removed entries from the middle of the replica's journal. */
export const hasDamagedJournal = ({ damaged, hasIntactLog }: Pick<Replica, 'damaged' | 'hasIntactLog'>): boolean =>
  damaged && !hasIntactLog

export function partitionCopyOf(member: MemberNumber, replica: Replica): PartitionCopy {
  const { partition, promisedTerm, requestedTerm, journal, appliedTime, leaderState, hasIntactLog } = replica
  const damaged = replica.damaged || replica.needsRepair
  const term = Math.max(promisedTerm, requestedTerm)
  const last = { number: journal.last, term: journal.lastTerm }
  // After a power loss, the journal has committed entries that are still to be reapplied. Count them too.
  const time =
    replica.commit < replica.recoveredCommit ? (journal.entry(replica.recoveredCommit)?.time ?? 0) : appliedTime
  return { member, partition, term, last, time, leads: leaderState?.isLeading === true, whole: hasIntactLog, damaged }
}
