import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'

/** How many partitions each two members have in common. */
export class PairCounts {
  readonly #counts = new Map<MemberNumber, Map<MemberNumber, number>>()

  constructor(claim: Claim = []) {
    for (const replicas of claim) this.add(replicas, 1)
  }

  /** `partitions` may be negative. */
  add(replicas: readonly MemberNumber[], partitions: number): void {
    for (const a of replicas) {
      if (!this.#counts.has(a)) this.#counts.set(a, new Map())
      const counts = this.#counts.get(a)!
      for (const b of replicas) if (a !== b) counts.set(b, (counts.get(b) ?? 0) + partitions)
    }
  }

  of(a: MemberNumber, b: MemberNumber): number {
    return this.#counts.get(a)?.get(b) ?? 0
  }

  /** The sum over all pairs of the smaller count. Similar claims have a large overlap. */
  overlap(other: PairCounts): number {
    let sum = 0
    for (const [a, counts] of this.#counts) for (const [b, count] of counts) sum += Math.min(count, other.of(a, b))
    return sum
  }
}
