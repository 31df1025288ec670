import type { MemberNumber } from '../../port/identity.js'
import type { FollowerRole } from './follower-role.js'
import { isHealing } from './healing.js'
import type { LeaderRecovery } from './leader-recovery.js'
import type { LeaderRole } from './leader-role.js'
import type { LeaderState } from './leader-state.js'
import type { Refusals } from './refusals.js'
import type { Replica } from './replica.js'
import type { ReplicaData } from './replica-data.js'
import { advanceExpiryClock, type StrongDeps } from './strong-deps.js'
import type { LeaseRelease } from './strong-message.js'

/**
 * Decides which partitions need work at the end of an event loop turn, and does that work: starting or ending
 * leadership, committing, replicating, answering reads and dropping removed replicas. `StrongNode.tick` calls
 * `endTurn`.
 *
 * A message or command marks a partition as dirty, which processes it once. A partition with unfinished work stays
 * active, and is polled until that work is done. Idle partitions, and those that `BlockSender` handles alone, are not
 * processed.
 */
export class ReplicaScheduler {
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #leaderRole: LeaderRole
  readonly #followerRole: FollowerRole
  readonly #leaderRecovery: LeaderRecovery
  readonly #refusals: Refusals
  /** Partitions that need processing at the end of this event loop turn, for a reason other than a read. */
  #dirty: Replica[] = []
  /** Partitions that were read in this event loop turn. */
  #read: Replica[] = []
  /** Partitions with unfinished work. They are polled periodically, even without an input. */
  readonly #active = new Set<Replica>()
  #polledAtMs = Number.NEGATIVE_INFINITY
  /** The log's fsynced LSN at the last poll. A higher LSN triggers a poll, because replies may be waiting for it. */
  #syncedLsn = 0
  /**
   * Before it releases a lease, a leader sends a heartbeat with the time up to which it has expired records
   * (`expiryClockMs`). This map has the last such time sent to each follower, so that the heartbeat is not repeated for
   * each partition.
   */
  readonly #sentExpiryClockMs = new Map<MemberNumber, number>()

  constructor(
    deps: StrongDeps,
    data: ReplicaData,
    leaderRole: LeaderRole,
    followerRole: FollowerRole,
    leaderRecovery: LeaderRecovery,
    refusals: Refusals,
  ) {
    this.#deps = deps
    this.#data = data
    this.#leaderRole = leaderRole
    this.#followerRole = followerRole
    this.#leaderRecovery = leaderRecovery
    this.#refusals = refusals
  }

  markDirty(replica: Replica): void {
    if (replica.isDirty) return
    replica.unpack()
    replica.isDirty = true
    this.#dirty.push(replica)
  }

  /**
   * Stops polling a partition that has entered the replication fast path. `BlockSender` then tracks all its pending
   * work, and marks it dirty if anything goes wrong. Polling continues until the topology records that the first entry
   * of the leader's term is committed (`settled`).
   */
  quiesce(replica: Replica): void {
    if (replica.partitionConfig?.settled === true && replica.partitionConfig.term === replica.leaderState!.term)
      this.#setActive(replica, false)
  }

  markActiveDirty(): void {
    for (const replica of this.#active) this.markDirty(replica)
  }

  markRead(replica: Replica): void {
    if (replica.hasReads) return
    replica.hasReads = true
    this.#read.push(replica)
  }

  get hasInput(): boolean {
    return this.#dirty.length > 0 || this.#read.length > 0
  }

  get nextPollAtMs(): number {
    return this.#active.size > 0 ? this.#polledAtMs + this.#deps.config.retryMs / 4 : Number.POSITIVE_INFINITY
  }

  pollActive(syncedLsn: number): void {
    const { now, config } = this.#deps
    if (syncedLsn > this.#syncedLsn || now.monotonicMs - this.#polledAtMs >= config.retryMs / 4) {
      this.#syncedLsn = syncedLsn
      this.#polledAtMs = now.monotonicMs
      for (const replica of this.#active) if (now.monotonicMs >= replica.idleUntilMs) this.markDirty(replica)
    }
  }

  /**
   * Processes the dirty partitions and answers reads. `isLogWritten` says whether this turn's log writes succeeded.
   * Returns whether a leader is waiting for an fsync of its own entries.
   */
  endTurn(isLogWritten: boolean, syncedLsn: number): boolean {
    const dirty = this.#dirty
    this.#dirty = []
    const read = this.#read
    this.#read = []
    let needsSync = false
    for (const replica of dirty) {
      replica.isDirty = false
      this.#expireWaiters(replica)
      let isActive = true
      try {
        if (isLogWritten) isActive = this.#process(replica)
      } catch (error) {
        this.#refusals.onError(error)
      }
      this.#setActive(replica, isActive)
      needsSync ||= replica.leaderState !== undefined && replica.termLsn > syncedLsn
    }
    for (const replica of read) {
      replica.hasReads = false
      const { leaderState } = replica
      if (leaderState === undefined || leaderState.reads.length === 0) continue
      if (isLogWritten) this.#leaderRole.answerReads(replica, leaderState)
      if (leaderState.reads.length === 0 && replica.waiters.length === 0) continue
      replica.idleUntilMs = 0
      this.#setActive(replica, true)
    }
    return needsSync
  }

  #setActive(replica: Replica, isActive: boolean): void {
    if (replica.isActive === isActive) return
    replica.isActive = isActive
    if (isActive) this.#active.add(replica)
    else this.#active.delete(replica)
  }

  #expireWaiters(replica: Replica): void {
    const { waiters } = replica
    if (waiters.length === 0) return
    const { now, sink } = this.#deps
    for (let i = waiters.length - 1; i >= 0; i--) {
      const { id, deadlineMs, wrote } = waiters[i]!
      if (deadlineMs > now.monotonicMs) continue
      waiters.splice(i, 1)
      sink.answer(id, wrote ? 'uncertain' : 'elsewhere')
    }
  }

  /**
   * Does a partition's work at the end of an event loop turn. Returns whether the partition has unfinished work, and so
   * must be polled.
   */
  #process(replica: Replica): boolean {
    this.#dropIfRemoved(replica)
    if (replica.partial) this.#followerRole.finishSnapshot(replica)
    // A damaged leader steps down once its pending writes are answered. The topology then appoints another leader.
    if (replica.leaderState?.isResigning === true && replica.waiters.length === 0) this.stepDown(replica)
    this.#leaderRecovery.maybeStart(replica)
    replica.idleUntilMs = 0
    const { leaderState } = replica
    const partitionConfig = replica.partitionConfig
    if (leaderState === undefined) {
      if (replica.waiters.length > 0 || partitionConfig?.leader === this.#deps.self) return true
      // No polling is needed while waiting for a snapshot chunk to arrive or for the background deletion of records to
      // finish, because both events schedule the partition for processing.
      return (
        replica.partial &&
        replica.rangeDeleter === undefined &&
        (replica.incomingSnapshot === undefined || !!replica.incomingSnapshot.complete)
      )
    }
    if (!leaderState.isLeading) {
      this.#leaderRecovery.retry(replica, leaderState)
      return true
    }
    try {
      this.#leaderRole.maybeCommit(replica, leaderState)
    } finally {
      // Answer reads even if the disk refuses the committed entries.
      this.#leaderRole.answerReads(replica, leaderState)
    }
    let isCaughtUp = true
    const followers = this.#leaderRole.followersOf(replica, leaderState)
    if (leaderState.progress.length > followers.length) this.#leaderRole.removeOtherProgress(leaderState, followers)
    for (const member of followers)
      if (!this.#leaderRole.replicate(replica, leaderState, member, this.#refusals.refuses(member))) isCaughtUp = false
    // `partitionConfig` is the newest configuration. Its term is higher than that of `leaderState` if this node has not
    // started leading in the new term yet.
    const isUnsettled = partitionConfig !== undefined && !partitionConfig.settled
    // Report that the term's first entry is committed (`settled`), but not during a repair. The report makes removed
    // replicas drop their records, which the repair may still need.
    if (
      isUnsettled &&
      partitionConfig.term === leaderState.term &&
      replica.commit >= leaderState.termStartIndex &&
      !replica.needsRepair
    )
      this.#deps.sink.settled(replica.partition, leaderState.term)
    const isPending =
      replica.commit < replica.journal.last || replica.waiters.length > 0 || leaderState.reads.length > 0
    if (isPending || (isUnsettled && partitionConfig.term > leaderState.term)) return true
    if (isCaughtUp && !isUnsettled) return false
    replica.idleUntilMs = this.#leaderRole.resendAtMs(replica, leaderState)
    return true
  }

  // Giving up leadership and dropping removed replicas

  /**
   * Gives up this node's leadership of the partition, if any. The leader stops serving before it releases its leases
   * (strong.md, rule 25).
   */
  stepDown(replica: Replica): void {
    const { leaderState } = replica
    replica.leaderState = undefined
    replica.invalidateFastPaths()
    if (leaderState === undefined) return
    // Drop the lock table, because it includes entries that may never commit.
    replica.locks = undefined
    this.#leaderRole.drainReads(replica, leaderState)
    this.#leaderRole.removeOtherProgress(leaderState, [])
    if (leaderState.isLeading) this.#releaseLeases(replica, leaderState)
  }

  #releaseLeases(replica: Replica, leaderState: LeaderState): void {
    const release: LeaseRelease = { kind: 'leaseRelease', partition: replica.partition, term: leaderState.term }
    const { leases, now } = this.#deps
    const expiryClockMs = advanceExpiryClock(this.#deps, now.wallMs)
    for (const member of this.#leaderRole.followersOf(replica, leaderState)) {
      // Send a heartbeat first, because the next leader must know the time up to which this node has expired records.
      if (this.#sentExpiryClockMs.get(member) !== expiryClockMs)
        this.#deps.sendToNode(member, leases.heartbeat(member, now, expiryClockMs))
      this.#sentExpiryClockMs.set(member, expiryClockMs)
      this.#deps.send(replica, member, release)
    }
  }

  /**
   * Discards a partition of which this node is neither a replica nor a learner any more, but keeps the promised term
   * (strong.md, rule 8).
   */
  #dropIfRemoved(replica: Replica): void {
    // Wait while the store is removing corruption, because it may soon report that only a few keys need deleting.
    if (replica.isInConfig || isHealing(this.#deps.store)) return
    const { partitionConfig, learners, promisedTerm, journal } = replica
    const isDropped = journal.last === 0 && !replica.damaged && replica.hasIntactLog
    if (partitionConfig === undefined || !partitionConfig.settled || partitionConfig.term < promisedTerm || isDropped)
      return
    const { term, leader } = partitionConfig
    if (learners.includes(this.#deps.self)) return
    this.stepDown(replica)
    this.#data.promise(replica, term, leader)
    this.#followerRole.discardState(replica)
    replica.wasCaughtUp = false
    this.#data.setLogIntact(replica, true)
  }
}
