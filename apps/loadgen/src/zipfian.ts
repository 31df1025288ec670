import type { Random } from './random.js'

/** The skew that YCSB uses. */
export const zipfianTheta = 0.99

/**
 * Returns the sum of 1 / rank^theta over the first `to` ranks. To extend an earlier result, pass it as `sum`, with its
 * number of ranks as `from`.
 */
export function zeta(to: number, theta: number, from = 0, sum = 0): number {
  let total = sum
  for (let rank = from + 1; rank <= to; rank++) total += 1 / rank ** theta
  return total
}

/**
 * Draws ranks; rank 0 is the most popular. The probability of a rank is about 1 / ((rank + 1)^theta * zeta(count)):
 * exact for the first two ranks, approximate for the others. The method is that of Gray et al., "Quickly Generating
 * Billion-Record Synthetic Databases" (SIGMOD 1994), as in YCSB.
 */
export class Zipfian {
  readonly #random: Random
  readonly #theta: number
  readonly #alpha: number
  readonly #secondRank: number
  #count: number
  #zeta: number
  #eta: number

  /** Pass `zetaOfCount` if it is known: computing it takes O(count). */
  constructor(random: Random, count: number, theta = zipfianTheta, zetaOfCount = zeta(count, theta)) {
    this.#random = random
    this.#theta = theta
    this.#alpha = 1 / (1 - theta)
    this.#secondRank = 1 + 0.5 ** theta
    this.#count = count
    this.#zeta = zetaOfCount
    this.#eta = this.#computeEta()
  }

  next(): number {
    const u = this.#random.nextFloat()
    const uz = u * this.#zeta
    if (uz < 1) return 0
    if (uz < this.#secondRank) return 1
    return Math.min(this.#count - 1, Math.floor(this.#count * (this.#eta * u - this.#eta + 1) ** this.#alpha))
  }

  /** Extends the distribution to `count` ranks, in time proportional to the number added. */
  grow(count: number): void {
    if (count <= this.#count) return
    this.#zeta = zeta(count, this.#theta, this.#count, this.#zeta)
    this.#count = count
    this.#eta = this.#computeEta()
  }

  #computeEta(): number {
    const zetaOfTwo = zeta(2, this.#theta)
    return (1 - (2 / this.#count) ** (1 - this.#theta)) / (1 - zetaOfTwo / this.#zeta)
  }
}
