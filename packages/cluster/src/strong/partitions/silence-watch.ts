import type { MemberNumber, NodeId } from '../../port/identity.js'
import type { Liveness } from '../../port/liveness.js'
import type { Now } from '../../port/now.js'

const checkEveryMs = 100
/** Several heartbeats are missing by then. */
const probeAfterMs = 700
const silentMsMin = 2000
/** A suspect that can be reached refutes within this time. */
const suspectMsMin = 500
/** A longer time between two looks is a pause of this node, in which it has read no messages. It counts only so much. */
const gapMsMax = 250

/**
 * Finds members that are cut off or paused, seconds before membership declares them dead: their heartbeats are missing,
 * and probes through other nodes have failed too. Silence alone is not enough. Two nodes that reach all but each other
 * would take each other's partitions again and again.
 */
export class SilenceWatch {
  readonly #liveness: Liveness
  /** These two have times of `#awakeMs`. */
  readonly #receivedAtMs = new Map<MemberNumber, number>()
  readonly #suspectSinceMs = new Map<MemberNumber, number>()
  readonly #unreachable = new Set<MemberNumber>()
  #checkedAtMs = 0
  /** A clock that stands still during the pauses of this node. As of the last look. */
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

  /** Call it in each turn. Returns whether `isUnreachable` has changed for a member. */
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
