import { randomBytes } from 'node:crypto'

/** As many slots as a partition has by default. */
const slotsPerGroup = 16
/** Free lanes of a group. */
const freeLanesMax = 1024

/**
 * The token of a write is a lane and a serial number. A partition remembers the latest write of each lane. Lanes are used
 * again, for the same partition, so that it has few to remember.
 */
export class WriteLanes {
  readonly #clientId = randomBytes(12).toString('base64url')
  /** By group of slots. */
  readonly #free: string[][] = []
  #lanes = 0
  #serial = 0

  /** Call `release` when the write is not sent any more. */
  acquire(slot: number): { lane: string; serial: number; release: () => void } {
    const group = Math.floor(slot / slotsPerGroup)
    this.#free[group] ??= []
    const free = this.#free[group]
    const lane = free.pop() ?? this.#clientId + (this.#lanes++).toString(36)
    return { lane, serial: ++this.#serial, release: () => free.length < freeLanesMax && free.push(lane) }
  }
}
