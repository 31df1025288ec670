import { isAlive, type MultiMasterDeps } from '../multi-master/replication/multi-master-deps.js'
import type { MemberNumber } from '../port/identity.js'
import type { Now } from '../port/now.js'
import { heldOnlyBy } from '../port/topology.js'
import type { Propose } from './rebalance.js'

const checkEveryMs = 1000
const proposalTimeoutMs = 5000

/**
 * No tombstone is collected while a member is away, because it may have older records or hints. This reports such a
 * member at once, and removes it from the cluster after `awayMaxMs` (docs/cluster/repair.md#tombstones).
 */
export class AbsenceMonitor {
  wakeAtMs = 0
  /** The members that keep tombstones from being collected, and since when their time counts. */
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
    // If this node is cut off or was suspended, it may be the one that was away.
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
      // Only an operator may give up an only copy.
      if (heldOnlyBy(routes.topology, member).length === 0) this.#remove(member, propose, now)
    }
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
