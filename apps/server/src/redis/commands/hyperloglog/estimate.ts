import { rankMax, registerCount } from './hyperloglog-format.js'

/*
 * Otmar Ertl's improved cardinality estimator, as used by Redis. Keep the order of operations, or the result may round
 * to a different count.
 */

/** Estimates the number of distinct elements from the HyperLogLog registers. */
export function estimate(registers: Uint8Array): number {
  const withRank = new Int32Array(rankMax + 1)
  for (let index = 0; index < registerCount; index++) withRank[registers[index]!]!++
  let sum = registerCount * fullTerm(1 - withRank[rankMax]! / registerCount)
  for (let rank = rankMax - 1; rank > 0; rank--) sum = (sum + withRank[rank]!) / 2
  sum += registerCount * emptyTerm(withRank[0]! / registerCount)
  return Math.round(((Math.LOG2E / 2) * registerCount ** 2) / sum)
}

/** Ertl's σ function. `share` is the fraction of registers that are 0. */
function emptyTerm(share: number): number {
  if (share === 1) return Number.POSITIVE_INFINITY
  for (let sum = share, power = share * share, weight = 1; ; power *= power, weight *= 2) {
    const next = sum + power * weight
    if (next === sum) return sum
    sum = next
  }
}

/** Ertl's τ function. `share` is the fraction of registers below `rankMax`. */
function fullTerm(share: number): number {
  for (let sum = 1 - share, root = Math.sqrt(share), weight = 0.5; ; root = Math.sqrt(root), weight /= 2) {
    const next = sum - (1 - root) ** 2 * weight
    if (next === sum) return sum / 3
    sum = next
  }
}
