import { bucketsInUse, needsGiveUp } from '../coordination/bucket-replicas.js'
import { isAlive, type MultiMasterDeps } from '../multi-master/replication/multi-master-deps.js'
import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import { heldOnlyBy } from '../port/topology.js'
import { lostMembersOf } from './move-policy.js'
import type { Propose } from './rebalance.js'

const checkEveryMs = 1000
const proposalTimeoutMs = 5000

/**
 * Watches for absent members, which block tombstone collection because they may hold older records or hints. It logs an
 * absent member immediately, and proposes removing the member from the cluster after `awayMaxMs`
 * (docs/internals/cluster/repair.md).
 *
 * `MultiMasterNode` owns it and calls `onTimer`. It never removes a member that may hold a write's only copy. If a
 * member is in a maintenance window, `awayMaxMs` counts from the end of that window.
 */
export class AbsenceMonitor {
  wakeAtMs = 0
  /**
   * The absent members, which block tombstone collection, each with the monotonic time from which its absence counts. A
   * member that is absent for `awayMaxMs` is removed from the cluster.
   */
  readonly sinceMs = new Map<MemberNumber, number>()
  readonly #deps: MultiMasterDeps
  #isProposing = false

  constructor(deps: MultiMasterDeps) {
    this.#deps = deps
  }

  onTimer(now: Now, propose: Propose | undefined): void {
    const nowMs = now.monotonicMs
    if (nowMs < this.wakeAtMs) return
    const { routes, config, sink } = this.#deps
    const { members, buckets } = routes.topology
    const present = members.filter(({ state }) => state !== 'removed')
    const away = present.filter(({ number }) => buckets.length > 0 && !isAlive(this.#deps, number))
    // If this node is isolated or was suspended, the other members only seem absent. Their absence is then timed from
    // zero again, so that they are not wrongly removed from the cluster.
    const canTrustVerdicts = 2 * away.length < present.length && nowMs - this.wakeAtMs < 60 * checkEveryMs
    this.wakeAtMs = nowMs + checkEveryMs
    for (const member of this.sinceMs.keys())
      if (!away.some(({ number }) => number === member)) this.sinceMs.delete(member)
    for (const { number: member, state, outages } of away) {
      const isNew = !this.sinceMs.has(member)
      if (isNew) sink.event('collection-stopped', { member })
      if (isNew || !canTrustVerdicts || now.wallMs < (outages?.maintenanceUntilMs ?? 0)) this.sinceMs.set(member, nowMs)
      const isOverdue = state !== 'leaving' && nowMs - this.sinceMs.get(member)! > config.awayMaxMs
      if (!isOverdue || propose === undefined || this.#isProposing) continue
      // Never remove a member automatically if it may hold the only copy of a write. Only an operator may do that.
      if (!this.#isIrreplaceable(member)) this.#remove(member, propose, now)
    }
  }

  /** Whether the member's partitions could not move without it, given the dead members that are already departing. */
  #isIrreplaceable(member: MemberNumber): boolean {
    const { topology } = this.#deps.routes
    const lost = lostMembersOf(topology, (each) => isAlive(this.#deps, each)).add(member)
    const buckets = bucketsInUse(topology)
    const isNeededIn = (replicas: readonly MemberNumber[]): boolean =>
      buckets.some(
        (bucket) =>
          replicas.slice(0, bucket.n).includes(member) &&
          needsGiveUp(topology, bucket, replicas, (each) => lost.has(each)),
      )
    return heldOnlyBy(topology, member).length > 0 || topology.claim.some(isNeededIn)
  }

  #remove(member: MemberNumber, propose: Propose, now: Now): void {
    this.#isProposing = true
    const onDone = ({ status }: { status: string }) => {
      this.#isProposing = false
      if (status === 'ok') this.#deps.sink.event('away-too-long', { member })
    }
    propose({ type: 'remove', member }, now.monotonicMs + proposalTimeoutMs, onDone, now)
  }
}
