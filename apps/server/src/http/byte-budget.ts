/** Bytes that the node keeps in memory for one client. */
export interface Holding {
  bytes: number
  /** When `bytes` last became more than 0, in milliseconds of the budget's clock. */
  since: number
  /** Frees the bytes by ending the request or the connection. `undefined`: the request must not be ended any more. */
  cut: (() => void) | undefined
}

/**
 * A limit on the bytes that the node keeps in memory for all clients together. Beyond it the client with the greatest
 * product of bytes and time is cut, so that clients which stall make room for the others.
 */
export class ByteBudget {
  readonly #limit: number
  readonly #now: () => number
  readonly #holdings = new Set<Holding>()
  #used = 0
  /** Clients cut so far. */
  cuts = 0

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

  take(holding: Holding, bytes: number): void {
    if (holding.bytes === 0) {
      holding.since = this.#now()
      this.#holdings.add(holding)
    }
    holding.bytes += bytes
    this.#used += bytes
    while (this.#used > this.#limit && this.#cutOne());
  }

  /** Does nothing for a client that was cut, as its bytes no longer count. */
  give(holding: Holding, bytes: number = holding.bytes): void {
    if (!this.#holdings.has(holding)) return
    holding.bytes -= bytes
    this.#used -= bytes
    if (holding.bytes === 0) this.#holdings.delete(holding)
  }

  #cutOne(): boolean {
    const now = this.#now()
    let worst: Holding | undefined
    let worstProduct = -1
    for (const holding of this.#holdings) {
      const product = holding.bytes * (now - holding.since)
      if (holding.cut === undefined || product <= worstProduct) continue
      worst = holding
      worstProduct = product
    }
    if (worst?.cut === undefined) return false
    this.give(worst)
    this.cuts++
    worst.cut()
    return true
  }
}
