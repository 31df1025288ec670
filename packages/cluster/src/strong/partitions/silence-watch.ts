import type { MemberNumber, NodeId } from '../../port/identity.js'
import type { Liveness } from '../../port/liveness.js'
import type { Now } from '../../port/now.js'

const checkEveryMs = 100
/** Time without a message after which a member is probed. Several heartbeats have been missed by then. */
const probeAfterMs = 700
const silentMsMin = 2000
/** Minimum time for which a member must be suspected. A reachable member refutes a suspicion within this time. */
const suspectMsMin = 500
/** Maximum time counted between two checks. A longer gap is a pause of this node, during which it read no messages. */
const gapMsMax = 250

/**
 * Detects members that are cut off or paused, seconds before the membership protocol declares them dead. `MemberWatch`
 * calls it.
 *
 * A member is unreachable only if its heartbeats are missing and probes through other nodes have failed too. Missing
 * heartbeats alone are not enough: two nodes that can reach everyone except each other would keep taking over each
 * other's partitions.
 */
export class SilenceWatch {
  readonly #liveness: Liveness
  /** When each member's last message arrived. This map and `#suspectSinceMs` use the `#awakeMs` clock. */
  readonly #receivedAtMs = new Map<MemberNumber, number>()
  readonly #suspectSinceMs = new Map<MemberNumber, number>()
  readonly #unreachable = new Set<MemberNumber>()
  #checkedAtMs = 0
  /** Milliseconds for which this process has been running without being paused, as of the last call of `check`. */
  #awakeMs = 0

  constructor(liveness: Liveness) {
    this.#liveness = liveness
  }

  recordMessage(member: MemberNumber, now: Now): void {
    this.#receivedAtMs.set(member, this.#awakeMsAt(now))
  }

  isUnreachable(member: MemberNumber): boolean {
    return this.#unreachable.has(member)
  }

  /**
   * Checks for silent members. Call it in each event loop turn. Returns whether `isUnreachable` has changed for any
   * member.
   */
  check(members: ReadonlyMap<MemberNumber, NodeId>, now: Now): boolean {
    if (now.monotonicMs < this.#checkedAtMs + checkEveryMs) return false
    const nowMs = this.#awakeMsAt(now)
    let hasChanged = false
    for (const [member, id] of members) {
      const receivedAtMs = this.#receivedAtMs.get(member) ?? Number.NEGATIVE_INFINITY
      const probeAtMs = receivedAtMs + probeAfterMs
      if (this.#awakeMs < probeAtMs && probeAtMs <= nowMs) this.#liveness.probeSoon?.(id, now)
      const isUnreachable = this.#suspectForMs(member, id, nowMs) >= suspectMsMin && nowMs - receivedAtMs >= silentMsMin
      hasChanged ||= isUnreachable !== this.#unreachable.has(member)
      if (isUnreachable) this.#unreachable.add(member)
      else this.#unreachable.delete(member)
    }
    this.#checkedAtMs = now.monotonicMs
    this.#awakeMs = nowMs
    return hasChanged
  }

  #awakeMsAt({ monotonicMs }: Now): number {
    return this.#awakeMs + Math.min(monotonicMs - this.#checkedAtMs, gapMsMax)
  }

  #suspectForMs(member: MemberNumber, id: NodeId, nowMs: number): number {
    if (this.#liveness.of(id) !== 'suspect') this.#suspectSinceMs.delete(member)
    else if (!this.#suspectSinceMs.has(member)) this.#suspectSinceMs.set(member, nowMs)
    return nowMs - (this.#suspectSinceMs.get(member) ?? nowMs)
  }
}
