import { invariant } from '@caskade/engine/internal'

/**
 * A limit that the buckets share, of which a stalled one cannot take all. A bucket may take more while it has less than
 * what is left of twice the limit, like a queue under a switch's dynamic thresholds. So a bucket alone gets the limit.
 */
export class SharedBudget {
  readonly #totalMax: number
  readonly #used = new Map<number, number>()
  #total = 0

  constructor(limit: number) {
    this.#totalMax = 2 * limit
  }

  hasRoomFor(bucket: number): boolean {
    return (this.#used.get(bucket) ?? 0) < this.#totalMax - this.#total
  }

  /** A negative amount is given back. */
  add(bucket: number, amount: number): void {
    const used = (this.#used.get(bucket) ?? 0) + amount
    invariant(used >= 0, 'bucket %s must not give back more than it has taken', bucket)
    this.#used.set(bucket, used)
    this.#total += amount
  }
}
