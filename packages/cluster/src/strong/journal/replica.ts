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
import type { ResumePoint } from './resume-point.js'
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
   * Index of the newest entry whose writes may be in the store, for example because they were applied before a restart.
   * Until `commit` reaches this index, the records may not match the state at any single entry.
   */
  maybeAppliedIndex = 0
  /** The commit index found in the log at startup, up to which an earlier process applied entries. */
  recoveredCommit = 0
  /** The last entry whose writes the store has fsynced. */
  lastSynced: EntryId = noEntry
  /** False if the replica may have lost entries that it acknowledged, for example in a power loss. */
  hasIntactLog = true
  /** Whether the replica has had all of a leader's entries at some point since the node started or dropped it. */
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
   * Whether the store has only some of the partition's records, as during a snapshot or a deletion. Those records must
   * be deleted, unless `resume` lets a snapshot continue from them.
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
  /** Key ranges with untrustworthy records, as saved in the journal (strong.md, rule 39). */
  damagedRanges: KeyRanges = noRanges
  /** The part of `damagedRanges` that still has to be fetched. The rest is repaired, and waits for a store fsync. */
  unrepaired: KeyRanges = noRanges
  /**
   * Used while this replica is `damaged`: the replicas that tried to become leader, but were too far behind to fetch
   * their missing entries from this replica. If this node is appointed leader, it does not propose any of them as a
   * replacement.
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
   * The store LSN up to which an fsync is awaited. The fsync makes durable either the deletion of the partition's
   * records, or the damaged records with which a new leader continues because no replica has better ones.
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
   * The log must be fsynced up to this LSN before this replica's entries count towards a majority. The LSN covers two
   * log records: the first entry of the journal's last term (strong.md, rule 19), and the upper bound on entry times
   * (`ReservedTimes`).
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
   * Set once this node has stopped renewing the leader's lease for this partition: the last lease that it granted.
   * While `undefined`, the lease that `Leases` grants to the leader for all its partitions applies.
   */
  lastLease: GrantedLease | undefined
  /** Counter that increases when a record may have been deleted or expired. See `CommandView.absentVersion`. */
  removals = 0
  /**
   * Earliest time at which a record may have disappeared, so that the `removals` counter must increase. It is the
   * earliest expiry time of the records written since that counter last increased, or 0 after a deletion.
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
  // After a power loss, the journal has committed entries that have not been reapplied yet. In that case, report the
  // time of the last committed entry instead of the last applied one.
  const time =
    replica.commit < replica.recoveredCommit ? (journal.entry(replica.recoveredCommit)?.time ?? 0) : appliedTime
  return { member, partition, term, last, time, leads: leaderState?.isLeading === true, whole: hasIntactLog, damaged }
}
