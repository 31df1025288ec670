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

/** Which partitions need work at the end of a turn, and that work. */
export class ReplicaScheduler {
  readonly #deps: StrongDeps
  readonly #data: ReplicaData
  readonly #leaderRole: LeaderRole
  readonly #followerRole: FollowerRole
  readonly #leaderRecovery: LeaderRecovery
  readonly #refusals: Refusals
  /** Partitions with an input in this turn, but not those that were only read. */
  #dirty: Replica[] = []
  /** Partitions that were read in this turn. */
  #read: Replica[] = []
  /** Partitions where something is under way. They are looked at now and then, also without an input. */
  readonly #active = new Set<Replica>()
  #polledAtMs = Number.NEGATIVE_INFINITY
  /** At the last look. Answers may wait for it. */
  #syncedLsn = 0
  /** By follower: the time in the last heartbeat before a release. */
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

  /** All that is under way in the partition is in blocks, which touch it if anything goes wrong. */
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

  /** `isLogWritten`: the log has the writes of this turn. Returns whether a leader waits until its own entries are on disk. */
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

  /** Returns whether something is under way in the partition. */
  #process(replica: Replica): boolean {
    this.#dropIfRemoved(replica)
    if (replica.partial) this.#followerRole.finishSnapshot(replica)
    // The topology then names another leader.
    if (replica.leaderState?.isResigning === true && replica.waiters.length === 0) this.stepDown(replica)
    this.#leaderRecovery.maybeStart(replica)
    replica.idleUntilMs = 0
    const { leaderState } = replica
    const partitionConfig = replica.partitionConfig
    if (leaderState === undefined) {
      if (replica.waiters.length > 0 || partitionConfig?.leader === this.#deps.self) return true
      // The next piece of a snapshot, or the end of the eraser, has it looked at again.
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
      // Also if the disk refuses what is committed.
      this.#leaderRole.answerReads(replica, leaderState)
    }
    let isCaughtUp = true
    const followers = this.#leaderRole.followersOf(replica, leaderState)
    if (leaderState.progress.length > followers.length) this.#leaderRole.removeOtherProgress(leaderState, followers)
    for (const member of followers)
      if (!this.#leaderRole.replicate(replica, leaderState, member, this.#refusals.refuses(member))) isCaughtUp = false
    // If the row is later than the leader state, this node has yet to take the row up.
    const isUnsettled = partitionConfig !== undefined && !partitionConfig.settled
    // Owners of earlier rows keep their records while the leader may need them for a repair.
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

  // Stepping down

  /** Rule 25: ends the leadership of this node, if it has any. */
  stepDown(replica: Replica): void {
    const { leaderState } = replica
    replica.leaderState = undefined
    replica.invalidateFastPaths()
    if (leaderState === undefined) return
    // They have those of entries that may never be committed.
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
      // The next leader must know up to which time records have expired here.
      if (this.#sentExpiryClockMs.get(member) !== expiryClockMs)
        this.#deps.sendToNode(member, leases.heartbeat(member, now, expiryClockMs))
      this.#sentExpiryClockMs.set(member, expiryClockMs)
      this.#deps.send(replica, member, release)
    }
  }

  /** Rule 8: gives up what this node neither owns nor learns any more. The promise stays. */
  #dropIfRemoved(replica: Replica): void {
    // A store that heals may soon tell that few keys need erasing.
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
    this.#data.setLogIntact(replica, true)
  }
}
