import { hybridTimeOf } from '@caskade/engine'
import type { MemberNumber } from '../../port/identity.js'
import type { Now } from '../../port/now.js'
import { reachedByMajority } from '../../port/partition-config.js'
import type { LeaderState } from './leader-state.js'
import type { Replica } from './replica.js'
import type { Heartbeat, HeartbeatAck } from './strong-message.js'

export interface LeaseConfig {
  /** By the clock of the node that grants it. */
  readonly leaseMs: number
  /** Two clocks differ by at most this part in their speed. */
  readonly clockDrift: number
}

const versionsPerBoot = 2 ** 30

interface ReceivedLease {
  version: number
  followedTerms: ReadonlyMap<number, number>
  /** When the last question was sent that was answered. */
  sentAtMs: number
  /** See `TimeFloorAck`. */
  timeFloorMs: number
}

export interface GrantedLease {
  readonly atMs: number
  /** The latest time that the leader has named. */
  readonly time: number
}

const noLease: GrantedLease = { atMs: Number.NEGATIVE_INFINITY, time: 0 }

/**
 * A node that grants a lease promises no higher term until it ends. So a leader with leases of a majority knows that no
 * other node leads, and answers reads without a message.
 *
 * Leases are granted between pairs of nodes, for all partitions at once. The answer to a heartbeat names the partitions
 * where the node follows the leader, but only if that list has changed.
 */
export class Leases {
  readonly #self: MemberNumber
  readonly #boot: number
  readonly #leaseMs: number
  readonly #leaderLeaseMs: number
  readonly #startedAtMs: number
  readonly #granted = new Map<MemberNumber, GrantedLease>()
  /** Leaders that have had an answer of this process. */
  readonly #knownTo = new Set<MemberNumber>()
  readonly #received = new Map<MemberNumber, ReceivedLease>()
  /** The version of what this node follows. Versions of a later start are higher. */
  #version: number
  /** By how much the wall clock is ahead of the monotonic clock. */
  #aheadMs = Number.POSITIVE_INFINITY
  /** For how long the monotonic clock has stood still. */
  #suspendedMs = 0

  constructor(self: MemberNumber, boot: number, nowMs: number, { leaseMs, clockDrift }: LeaseConfig) {
    this.#self = self
    this.#boot = boot
    this.#version = boot * versionsPerBoot
    this.#startedAtMs = nowMs
    this.#leaseMs = leaseMs
    this.#leaderLeaseMs = (leaseMs * (1 - clockDrift)) / (1 + clockDrift)
  }

  // Granting

  /** Call after `promisedTerm`, `leader`, `requestedTerm` or `releasedTerm` of an owner has changed. */
  bumpVersion(): void {
    this.#version++
  }

  get version(): number {
    return this.#version
  }

  /** Grants no more leases on the partition for the promised term. Those that were granted still run. */
  stop(replica: Replica): void {
    replica.lastLease = this.#lastLeaseOf(replica)
  }

  /** The leader has stopped for good. A heartbeat before this message has named its last time. */
  release(replica: Replica, term: number): void {
    replica.releasedTerm = term
    replica.lastLease = noLease
    this.bumpVersion()
  }

  #lastLeaseOf({ lastLease, leader }: Replica): GrantedLease {
    return lastLease ?? this.#granted.get(leader) ?? noLease
  }

  /** Whether this node may promise a term to `requester`. `isSoleReplica`: there is nobody else whose lease could run. */
  mayPromise(replica: Replica, requester: MemberNumber, isSoleReplica: boolean, nowMs: number): boolean {
    // It does not remember what it granted before it started.
    if (!isSoleReplica && nowMs - this.#startedAtMs < this.#leaseMs) return false
    if (replica.leader === requester || replica.leader === this.#self) return true
    const grantedAtMs = this.#lastLeaseOf(replica).atMs
    return nowMs - grantedAtMs >= this.#leaseMs
  }

  /**
   * The latest hybrid time by which the leader may have judged what has expired, under a lease of this node. It is no later
   * than the leader's clock is now, so the next leader lets nothing expire early.
   */
  expiryTimeUnderLease(replica: Replica, nowMs: number): number {
    const { atMs, time } = this.#lastLeaseOf(replica)
    const usedMs = time === 0 ? 0 : Math.ceil(Math.min(this.#leaderLeaseMs, nowMs - atMs))
    return Math.max(time + usedMs * 4096, this.timeOf(replica.leader))
  }

  /** The highest `timeOf`. */
  get latestTime(): number {
    return Math.max(0, ...Array.from(this.#granted.values(), ({ time }) => time))
  }

  /** The hybrid time that the leader had when it last asked for leases. */
  timeOf(leader: MemberNumber): number {
    return this.#granted.get(leader)?.time ?? 0
  }

  /** Until then, what arrives from the leader may have waited for a connection since before this process began. */
  isKnownTo(leader: MemberNumber): boolean {
    return this.#knownTo.has(leader)
  }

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

  // Holding

  /**
   * The clock for leases that this node holds. The monotonic clock may stand still while the machine is suspended, so
   * this one follows the wall clock when that has jumped forwards.
   */
  leaseClockMs({ monotonicMs, wallMs, machineMs = wallMs }: Now): number {
    const aheadMs = machineMs - monotonicMs
    // The wall clock has whole milliseconds only.
    if (Math.abs(aheadMs - this.#aheadMs) > 2) {
      this.#suspendedMs += Math.max(0, aheadMs - this.#aheadMs)
      this.#aheadMs = aheadMs
    }
    return monotonicMs + this.#suspendedMs
  }

  /** `expiryClockMs`: see `StrongDeps`. */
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

  /** Returns whether it is the first answer since the other node was started. */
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

  /** The note counts only if it is known in which terms the node followed when it made it. */
  recordTimeFloor(from: MemberNumber, version: number, timeMs: number): void {
    const received = this.#received.get(from)
    if (received?.version === version) received.timeFloorMs = Math.max(received.timeFloorMs, timeMs)
  }

  /** The latest time that the member has noted while it followed in the term `sinceTerm`, or a later one of this leader. */
  timeFloorOf(member: MemberNumber, partition: number, sinceTerm: number): number {
    const received = this.#received.get(member)
    return received === undefined || (received.followedTerms.get(partition) ?? 0) < sinceTerm ? 0 : received.timeFloorMs
  }

  /** Until then, by `leaseClockMs`, a majority of the owners promises no term to another node. The leader is included. */
  quorumLeaseUntilMs({ partition }: Replica, { sinceTerm, partitionConfig }: LeaderState): number {
    return reachedByMajority(partitionConfig.owners, (member) => {
      if (member === this.#self) return Number.POSITIVE_INFINITY
      const received = this.#received.get(member)
      const isGranted = received !== undefined && (received.followedTerms.get(partition) ?? 0) >= sinceTerm
      return isGranted ? received.sentAtMs + this.#leaderLeaseMs : Number.NEGATIVE_INFINITY
    })
  }
}
