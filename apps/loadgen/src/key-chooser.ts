import { fnvHash64Below } from './fnv.js'
import type { Random } from './random.js'
import { Zipfian, zeta, zipfianTheta } from './zipfian.js'

export type Distribution = 'uniform' | 'zipfian' | 'latest' | 'hotspot'
export const distributions: readonly Distribution[] = ['uniform', 'zipfian', 'latest', 'hotspot']

export interface KeyChooser {
  /**
   * Returns a record number in [0, count). `count` is the current number of records, and must not decrease between
   * calls.
   */
  next(count: number): number
}

/**
 * Parameters of a key distribution. All connections share one plan, because computing zeta takes one exponentiation per
 * record.
 */
export interface ChooserPlan {
  distribution: Distribution
  /** Number of records at the start of the phase. */
  count: number
  /** Number of records expected by the end of the phase, inserts included. */
  countExpected: number
  hotspot: Hotspot
  /** The zipfian normalisation constant zeta(count) for the `latest` distribution, otherwise 0. */
  zeta: number
}

/** Parameters of the `hotspot` distribution. */
export interface Hotspot {
  /**
   * Fraction of the records that are hot, from 0 to 1. The hot records are those with the lowest numbers.
   * @default 0.2
   */
  records: number
  /**
   * Fraction of the operations that use hot records, from 0 to 1.
   * @default 0.8
   */
  operations: number
}

export function planChooser(
  distribution: Distribution,
  count: number,
  countExpected: number,
  hotspot: Hotspot,
): ChooserPlan {
  const zetaOfCount = distribution === 'latest' ? zeta(count, zipfianTheta) : 0
  return { distribution, count, countExpected, hotspot, zeta: zetaOfCount }
}

export function keyChooser(plan: ChooserPlan, random: Random): KeyChooser {
  switch (plan.distribution) {
    case 'uniform':
      return { next: (count) => random.below(count) }
    case 'zipfian':
      return new ScrambledZipfianChooser(random, plan.countExpected)
    case 'latest':
      return new LatestChooser(random, plan.count, plan.zeta)
    case 'hotspot':
      return new HotspotChooser(random, plan.hotspot)
  }
}

/**
 * Number of ranks from which YCSB's scrambled zipfian draws, and the normalisation constant (zeta) for that number.
 * Both are fixed, so that the skew is the same for any number of records.
 */
const scrambledItems = 10_000_000_000
const scrambledZeta = 26.46902820178302

/**
 * YCSB's scrambled zipfian: a hash spreads the popular records over the key space. A number beyond the existing records
 * is drawn again.
 */
class ScrambledZipfianChooser implements KeyChooser {
  readonly #zipfian: Zipfian
  readonly #items: number
  readonly #hash = new Uint32Array(2)

  constructor(random: Random, items: number) {
    this.#zipfian = new Zipfian(random, scrambledItems, zipfianTheta, scrambledZeta)
    this.#items = items
  }

  next(count: number): number {
    for (;;) {
      const index = fnvHash64Below(this.#zipfian.next(), this.#items, this.#hash)
      if (index < count) return index
    }
  }
}

/** A zipfian distribution in which the newest record is the most popular. */
class LatestChooser implements KeyChooser {
  readonly #zipfian: Zipfian

  constructor(random: Random, count: number, zetaOfCount: number) {
    this.#zipfian = new Zipfian(random, count, zipfianTheta, zetaOfCount)
  }

  next(count: number): number {
    this.#zipfian.grow(count)
    return count - 1 - this.#zipfian.next()
  }
}

class HotspotChooser implements KeyChooser {
  readonly #random: Random
  readonly #hotspot: Hotspot

  constructor(random: Random, hotspot: Hotspot) {
    this.#random = random
    this.#hotspot = hotspot
  }

  next(count: number): number {
    const hot = Math.min(count, Math.max(1, Math.floor(count * this.#hotspot.records)))
    const cold = count - hot
    const toHot = this.#random.nextFloat() < this.#hotspot.operations
    return toHot || cold === 0 ? this.#random.below(hot) : hot + this.#random.below(cold)
  }
}
