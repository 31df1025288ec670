/** Bytes that the node keeps in memory for one client. */
export interface Reservation {
  bytes: number
  /** When `bytes` last became more than 0, in milliseconds of the budget's clock. */
  sinceMs: number
  /** Frees the bytes by ending the request or the connection. `undefined`: the request must not be ended any more. */
  abort: (() => void) | undefined
}

/**
 * A limit on the bytes that the node keeps in memory for all clients together. Beyond it the client with the greatest
 * product of bytes and time is cut, so that clients which stall make room for the others.
 */
export class ByteBudget {
  readonly #limit: number
  readonly #now: () => number
  readonly #reservations = new Set<Reservation>()
  #used = 0
  /** Clients cut so far. */
  abortedCount = 0

  /** `now` is in milliseconds and never goes back. */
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

  reserve(reservation: Reservation, bytes: number): void {
    if (reservation.bytes === 0) {
      reservation.sinceMs = this.#now()
      this.#reservations.add(reservation)
    }
    reservation.bytes += bytes
    this.#used += bytes
    while (this.#used > this.#limit && this.#abortOne());
  }

  /** Does nothing for a client that was cut, as its bytes no longer count. */
  release(reservation: Reservation, bytes: number = reservation.bytes): void {
    if (!this.#reservations.has(reservation)) return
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
    this.abortedCount++
    worst.abort()
    return true
  }
}
