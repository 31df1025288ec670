import { hybridTimeOf } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { reachedByMajority } from '../../port/partition-config.js'
import type { LeaderState } from './leader-state.js'
import type { Replica } from './replica.js'
import type { Heartbeat, HeartbeatAck } from './strong-message.js'

export interface LeaseConfig {
  /** Lease duration, measured on the clock of the granting node. */
  readonly leaseMs: number
  /** Maximum difference between the rates of two clocks, as a fraction. */
  readonly clockDrift: number
}

const versionsPerBoot = 2 ** 30

interface ReceivedLease {
  version: number
  followedTerms: ReadonlyMap<number, number>
  /** Send time of the latest heartbeat that the follower acknowledged. The lease is timed from then. */
  sentAtMs: number
  /**
   * The latest lower bound on its future timestamps that the follower has logged and acknowledged. See `TimeFloorAck`.
   */
  timeFloorMs: number
}

export interface GrantedLease {
  readonly atMs: number
  /** The highest hybrid time in the leader's heartbeats. */
  readonly time: number
}

const noLease: GrantedLease = { atMs: Number.NEGATIVE_INFINITY, time: 0 }

/**
 * The leader leases that this node grants and holds. A node that grants a lease promises no higher term to another node
 * until the lease ends. A leader with leases from a majority therefore knows that no other node leads, and serves reads
 * without any messages.
 *
 * Leases are granted per node pair, for all partitions together, in the heartbeats of `Heartbeats`. A heartbeat
 * acknowledgement lists the partitions in which the node follows the leader, but only if that list has changed. A lease
 * always expires at the leader first (strong.md, rule 23), and is not persisted.
 */
export class Leases {
  readonly #self: MemberNumber
  readonly #boot: number
  readonly #leaseMs: number
  readonly #leaderLeaseMs: number
  readonly #startedAtMs: number
  readonly #granted = new Map<MemberNumber, GrantedLease>()
  /** Leaders that have received a heartbeat acknowledgement from this process. */
  readonly #knownTo = new Set<MemberNumber>()
  readonly #received = new Map<MemberNumber, ReceivedLease>()
  /** Version of the list of partitions and terms that this node follows. It increases across restarts too. */
  #version: number
  /** Last observed offset of the wall clock from the monotonic clock. */
  #aheadMs = Number.POSITIVE_INFINITY
  /** Total time for which the monotonic clock has stood still, judging by the wall clock. */
  #suspendedMs = 0

  constructor(self: MemberNumber, boot: number, nowMs: number, { leaseMs, clockDrift }: LeaseConfig) {
    this.#self = self
    this.#boot = boot
    this.#version = boot * versionsPerBoot
    this.#startedAtMs = nowMs
    this.#leaseMs = leaseMs
    this.#leaderLeaseMs = (leaseMs * (1 - clockDrift)) / (1 + clockDrift)
  }

  // Granting leases to leaders, as a follower

  /**
   * Gives the list of partitions and terms that this node follows a new version, so that leaders are sent the list
   * again. Call it after changing a replica's `promisedTerm`, `leader`, `requestedTerm` or `releasedTerm`.
   */
  bumpVersion(): void {
    this.#version++
  }

  get version(): number {
    return this.#version
  }

  /** Stops renewing the partition's lease for the promised term. The lease already granted runs until it expires. */
  stop(replica: Replica): void {
    replica.lastLease = this.#lastLeaseOf(replica)
  }

  /**
   * Ends the partition's lease early, because its leader has stepped down permanently. The leader has already sent, in
   * a heartbeat, the time up to which it has expired records.
   */
  release(replica: Replica, term: number): void {
    replica.releasedTerm = term
    replica.lastLease = noLease
    this.bumpVersion()
  }

  #lastLeaseOf({ lastLease, leader }: Replica): GrantedLease {
    return lastLease ?? this.#granted.get(leader) ?? noLease
  }

  /**
   * Whether this node's leases allow it to promise a term to `requester`. `isSoleReplica` means that no other node can
   * hold a lease.
   */
  mayPromise(replica: Replica, requester: MemberNumber, isSoleReplica: boolean, nowMs: number): boolean {
    // Leases are not persisted, so wait one lease period after a restart.
    if (!isSoleReplica && nowMs - this.#startedAtMs < this.#leaseMs) return false
    if (replica.leader === requester || replica.leader === this.#self) return true
    const grantedAtMs = this.#lastLeaseOf(replica).atMs
    return nowMs - grantedAtMs >= this.#leaseMs
  }

  /**
   * Returns the latest time, as a hybrid time, up to which the leader may have expired records while it held this
   * node's lease. The result is never ahead of that leader's current clock, so the next leader can continue from it
   * without expiring records early.
   */
  expiryTimeUnderLease(replica: Replica, nowMs: number): number {
    const { atMs, time } = this.#lastLeaseOf(replica)
    const usedMs = time === 0 ? 0 : Math.ceil(Math.min(this.#leaderLeaseMs, nowMs - atMs))
    return Math.max(time + usedMs * 4096, this.timeOf(replica.leader))
  }

  /** The highest hybrid time received in any leader's heartbeat. */
  get latestTime(): number {
    return Math.max(0, ...Array.from(this.#granted.values(), ({ time }) => time))
  }

  /** Returns the highest hybrid time received in the leader's heartbeats, or 0. */
  timeOf(leader: MemberNumber): number {
    return this.#granted.get(leader)?.time ?? 0
  }

  /**
   * Whether the leader has received a heartbeat acknowledgement from this process. Until then, the leader's messages
   * may have been queued since before this process started.
   */
  isKnownTo(leader: MemberNumber): boolean {
    return this.#knownTo.has(leader)
  }

  /** Grants a lease to the sender of a heartbeat, and returns the acknowledgement. */
  grant(
    from: MemberNumber,
    { boot, sentMs, knownVersion, time }: Heartbeat,
    replicas: readonly (Replica | undefined)[],
    nowMs: number,
  ): Omit<HeartbeatAck, 'refuses'> {
    this.#granted.set(from, { atMs: nowMs, time: Math.max(time, this.timeOf(from)) })
    if (Math.floor(knownVersion / versionsPerBoot) === this.#boot) this.#knownTo.add(from)
    const version = this.#version
    if (knownVersion === version) return { kind: 'heartbeatAck', boot, sentMs, version, followedTerms: undefined }
    const followedTerms = new Map<number, number>()
    for (const replica of replicas) {
      if (replica?.leader !== from) continue
      const { partition, promisedTerm, requestedTerm, releasedTerm } = replica
      if (requestedTerm <= promisedTerm && releasedTerm < promisedTerm) followedTerms.set(partition, promisedTerm)
    }
    return { kind: 'heartbeatAck', boot, sentMs, version, followedTerms }
  }

  // Requesting and checking leases, as a leader

  /**
   * The clock for the leases that this node holds. The monotonic clock may stop while the machine is suspended, so
   * forward jumps of the wall clock are added to it.
   */
  leaseClockMs({ monotonicMs, wallMs, machineMs = wallMs }: Now): number {
    const aheadMs = machineMs - monotonicMs
    // Ignore small differences, because the wall clock has only millisecond resolution.
    if (Math.abs(aheadMs - this.#aheadMs) > 2) {
      this.#suspendedMs += Math.max(0, aheadMs - this.#aheadMs)
      this.#aheadMs = aheadMs
    }
    return monotonicMs + this.#suspendedMs
  }

  /** Builds a heartbeat, which requests a lease. For `expiryClockMs`, see `advanceExpiryClock`. */
  heartbeat(to: MemberNumber, now: Now, expiryClockMs: number): Heartbeat {
    const knownVersion = this.#received.get(to)?.version ?? 0
    return {
      kind: 'heartbeat',
      boot: this.#boot,
      sentMs: this.leaseClockMs(now),
      knownVersion,
      time: hybridTimeOf(Math.max(now.wallMs, expiryClockMs)),
    }
  }

  hasAcked(member: MemberNumber): boolean {
    return this.#received.has(member)
  }

  /**
   * Records the lease in a heartbeat acknowledgement. Returns whether this is the first acknowledgement from the
   * follower's current process.
   */
  receive(from: MemberNumber, { boot, sentMs, version, followedTerms }: HeartbeatAck): boolean {
    if (boot !== this.#boot) return false
    const received = this.#received.get(from)
    if (received === undefined || version > received.version) {
      if (followedTerms !== undefined)
        this.#received.set(from, { version, followedTerms, sentAtMs: sentMs, timeFloorMs: 0 })
      return (
        received === undefined || Math.floor(version / versionsPerBoot) > Math.floor(received.version / versionsPerBoot)
      )
    }
    if (version === received.version) received.sentAtMs = Math.max(received.sentAtMs, sentMs)
    return false
  }

  /**
   * Records the lower bound that a follower has logged for its future timestamps. The bound is valid only for the
   * partitions and terms that the follower was following when it logged the bound. `version` identifies that list (see
   * `HeartbeatAck`). The bound is ignored if this node knows a different version of the list.
   */
  recordTimeFloor(from: MemberNumber, version: number, timeMs: number): void {
    const received = this.#received.get(from)
    if (received?.version === version) received.timeFloorMs = Math.max(received.timeFloorMs, timeMs)
  }

  /**
   * Returns the lower bound that the member has logged for its future timestamps. Returns 0 unless the member logged it
   * while following this node in the partition, in term `sinceTerm` or later.
   */
  timeFloorOf(member: MemberNumber, partition: number, sinceTerm: number): number {
    const received = this.#received.get(member)
    return received === undefined || (received.followedTerms.get(partition) ?? 0) < sinceTerm ? 0 : received.timeFloorMs
  }

  /**
   * Returns the time, on `leaseClockMs`, until which a majority of the replicas, counting the leader, promises no term
   * to another node.
   */
  quorumLeaseUntilMs({ partition }: Replica, { sinceTerm, partitionConfig }: LeaderState): number {
    return reachedByMajority(partitionConfig.owners, (member) => {
      if (member === this.#self) return Number.POSITIVE_INFINITY
      const received = this.#received.get(member)
      const isGranted = received !== undefined && (received.followedTerms.get(partition) ?? 0) >= sinceTerm
      return isGranted ? received.sentAtMs + this.#leaderLeaseMs : Number.NEGATIVE_INFINITY
    })
  }
}
