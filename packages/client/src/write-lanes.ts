import { randomBytes } from 'node:crypto'

/** Number of slots that share a free list of lanes: the size of a partition with the default of 1,024 partitions. */
const slotsPerGroup = 16
/** Maximum number of free lanes kept for one group of slots. */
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
  /** The free lanes of each group of slots. */
  readonly #free: string[][] = []
  #lanes = 0
  #serial = 0

  /** Returns a token for a write to `slot`. Call its `release` once the write will not be retried again. */
  acquire(slot: number): { lane: string; serial: number; release: () => void } {
    const group = Math.floor(slot / slotsPerGroup)
    this.#free[group] ??= []
    const free = this.#free[group]
    const lane = free.pop() ?? this.#clientId + (this.#lanes++).toString(36)
    return { lane, serial: ++this.#serial, release: () => free.length < freeLanesMax && free.push(lane) }
  }
}
