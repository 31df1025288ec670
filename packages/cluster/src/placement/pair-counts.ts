import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'

/** Counts, for each pair of members, the partitions of which both are replicas. */
export class PairCounts {
  readonly #counts = new Map<MemberNumber, Map<MemberNumber, number>>()

  constructor(claim: Claim = []) {
    for (const replicas of claim) this.add(replicas, 1)
  }

  /** Adds `partitions`, which may be negative, to the count of every pair in `replicas`. */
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

  /**
   * Measures the similarity of two replica placements: the sum, over all ordered pairs of members, of the smaller of
   * the pair's two counts of shared partitions.
   */
  overlap(other: PairCounts): number {
    let sum = 0
    for (const [a, counts] of this.#counts) for (const [b, count] of counts) sum += Math.min(count, other.of(a, b))
    return sum
  }
}
