import type { MemberNumber } from '../../port/identity.js'
import type { LeaderRole } from './leader-role.js'
import type { Refusals } from './refusals.js'
import type { Replica } from './replica.js'
import type { ReplicaScheduler } from './replica-scheduler.js'
import type { StrongDeps } from './strong-deps.js'
import type { Heartbeat, HeartbeatAck, ResyncRequest } from './strong-message.js'

/**
 * Sends and handles the heartbeats between two nodes, which cover all partitions that they share. Heartbeats renew
 * leases (see `Leases`), measure round trips, and reveal restarts and full disks. A replica with a lost or damaged log
 * also sends its leader a `ResyncRequest`.
 *
 * `StrongNode` calls `send` four times per lease period.
 */
export class Heartbeats {
  /** Number of acknowledged heartbeats, and the sum of their round-trip times. See `Activity`. */
  roundTrips = 0
  roundTripsMs = 0
  readonly #deps: StrongDeps
  readonly #replicas: readonly (Replica | undefined)[]
  readonly #leaderRole: LeaderRole
  readonly #scheduler: ReplicaScheduler
  readonly #refusals: Refusals

  constructor(
    deps: StrongDeps,
    replicas: readonly (Replica | undefined)[],
    leaderRole: LeaderRole,
    scheduler: ReplicaScheduler,
    refusals: Refusals,
  ) {
    this.#deps = deps
    this.#replicas = replicas
    this.#leaderRole = leaderRole
    this.#scheduler = scheduler
    this.#refusals = refusals
  }

  send(): void {
    const { now, leases, self, boot } = this.#deps
    const followers = new Set<MemberNumber>()
    const resyncLeaders = new Set<MemberNumber>()
    for (const replica of this.#replicas) {
      if (replica === undefined) continue
      const { leaderState, hasIntactLog, damaged, leader } = replica
      if (leaderState?.isLeading)
        for (const member of this.#leaderRole.followersOf(replica, leaderState)) followers.add(member)
      if ((!hasIntactLog || damaged) && leader !== self) resyncLeaders.add(leader)
    }
    for (const member of followers)
      this.#deps.sendToNode(member, leases.heartbeat(member, now, this.#deps.expiryClockMs))
    for (const member of resyncLeaders) if (member !== 0) this.#deps.sendToNode(member, { kind: 'resyncRequest', boot })
  }

  receive(from: MemberNumber, message: Heartbeat | HeartbeatAck | ResyncRequest): void {
    const { leases, now, self } = this.#deps
    if (message.kind === 'heartbeat') {
      const ack = leases.grant(from, message, this.#replicas, now.monotonicMs)
      this.#deps.sendToNode(from, { refuses: this.#refusals.refuses(self), ...ack })
    } else if (message.kind === 'heartbeatAck') {
      this.#refusals.setRefuses(from, message.refuses)
      if (message.boot === this.#deps.boot) this.#recordRoundTrip(from, leases.leaseClockMs(now) - message.sentMs)
      const wasKnown = leases.hasAcked(from)
      if (leases.receive(from, message))
        this.#updateAll((replica) => this.#leaderRole.onRestart(replica, from, wasKnown))
    } else {
      const isNew = this.#leaderRole.recordBoot(from, message.boot)
      this.#updateAll((replica) => this.#leaderRole.onResyncRequest(replica, from, isNew))
    }
  }

  #recordRoundTrip(member: MemberNumber, ms: number): void {
    this.roundTrips++
    // Cap the sample, so that a single long pause does not dominate the mean.
    this.roundTripsMs += Math.min(ms, this.#deps.config.leaseMs)
    if (this.#leaderRole.recordRoundTrip(member, ms)) this.#scheduler.markActiveDirty()
  }

  #updateAll(change: (replica: Replica) => void): void {
    for (const replica of this.#replicas) {
      if (replica === undefined) continue
      change(replica)
      this.#scheduler.markDirty(replica)
    }
  }
}
