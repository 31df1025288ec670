import { randomBytes } from 'node:crypto'

/**
 * Number of hash slots that share a free list of lanes (the reusable ids in idempotency tokens). It is the size of one
 * partition, with the default of 1,024 partitions.
 */
const slotsPerGroup = 16
/** Maximum number of unused lanes (the reusable ids in idempotency tokens) kept for one group of hash slots. */
const freeLanesMax = 1024

/**
 * Issues the idempotency tokens for a `Client`'s writes.
 *
 * A token consists of a lane, which is a reusable id that carries one write at a time, and an increasing serial number.
 * A partition stores the latest serial and result of each lane. Lanes are reused within the same partition, so that it
 * has few to store.
 */
export class WriteLanes {
  readonly #clientId = randomBytes(12).toString('base64url')
  /** The unused lanes (reusable idempotency token ids) of each group of hash slots. */
  readonly #free: string[][] = []
  #lanes = 0
  #serial = 0

  /**
   * Returns an idempotency token for a write to hash slot `slot`. Call its `release` once the write will not be retried
   * again.
   */
  acquire(slot: number): { lane: string; serial: number; release: () => void } {
    const group = Math.floor(slot / slotsPerGroup)
    this.#free[group] ??= []
    const free = this.#free[group]
    const lane = free.pop() ?? this.#clientId + (this.#lanes++).toString(36)
    return { lane, serial: ++this.#serial, release: () => free.length < freeLanesMax && free.push(lane) }
  }
}
