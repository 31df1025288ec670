import { invariant } from '@caskade/engine/internal'
import { freshMs } from '../../routing/request/response-limits.js'

/** Bytes that the node keeps in memory for one client. */
export interface Reservation {
  bytes: number
  /** The time at which `bytes` last rose above 0, by the monotonic clock of the `ByteBudget`. */
  sinceMs: number
  /**
   * Frees the bytes by aborting the request or closing the connection. `undefined` if the request must not be aborted.
   */
  abort: (() => void) | undefined
  /** Set by the budget. An aborted reservation holds no bytes, although its owner may not have stopped yet. */
  isAborted?: true
}

/**
 * Limits the total bytes that the node buffers for all clients. When the limit is exceeded, it aborts the reservation
 * with the largest product of size and age, so that stalled clients are evicted first.
 */
export class ByteBudget {
  readonly #limit: number
  readonly #now: () => number
  readonly #reservations = new Set<Reservation>()
  #used = 0
  /** Number of reservations aborted so far. */
  abortedCount = 0

  /** `now` is a monotonic clock in milliseconds. */
  constructor(limit: number, now: () => number = () => performance.now()) {
    this.#limit = limit
    this.#now = now
  }

  get used(): number {
    return this.#used
  }

  get isFull(): boolean {
    return this.#used >= this.#limit
  }

  /** Whether `bytes` fit beside the reservations that are younger than `freshMs`. Without any, all sizes do. */
  hasRoomFor(bytes: number): boolean {
    if (this.#used + bytes <= this.#limit) return true
    const oldestMs = this.#now() - freshMs
    let freshBytes = 0
    for (const each of this.#reservations) if (each.sinceMs > oldestMs) freshBytes += each.bytes
    return freshBytes === 0 || freshBytes + bytes <= this.#limit
  }

  reserve(reservation: Reservation, bytes: number): void {
    if (reservation.bytes === 0) {
      if (reservation.isAborted) return
      reservation.sinceMs = this.#now()
      this.#reservations.add(reservation)
    }
    reservation.bytes += bytes
    this.#used += bytes
    while (this.#used > this.#limit && this.#abortOne());
  }

  /** Returns bytes to the budget. Does nothing for an aborted reservation, whose bytes have already been released. */
  release(reservation: Reservation, bytes: number = reservation.bytes): void {
    if (!this.#reservations.has(reservation)) return
    invariant(
      bytes <= reservation.bytes,
      'a release of %s bytes must not exceed the %s reserved',
      bytes,
      reservation.bytes,
    )
    reservation.bytes -= bytes
    this.#used -= bytes
    if (reservation.bytes === 0) this.#reservations.delete(reservation)
  }

  #abortOne(): boolean {
    const now = this.#now()
    let worst: Reservation | undefined
    let worstProduct = -1
    for (const reservation of this.#reservations) {
      const product = reservation.bytes * (now - reservation.sinceMs)
      if (reservation.abort === undefined || product <= worstProduct) continue
      worst = reservation
      worstProduct = product
    }
    if (worst?.abort === undefined) return false
    this.release(worst)
    worst.isAborted = true
    this.abortedCount++
    worst.abort()
    return true
  }
}
