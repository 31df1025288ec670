/**
 * How likely it is that this node itself is slow, from 0 (healthy) to `max`. A slow node misses answers and takes other
 * nodes for dead, so its probes wait (score + 1) times as long.
 *
 * This is Lifeguard's local health multiplier (section IV-A). In addition, the delay of the event loop counts: it shows
 * a slow node earlier than missed answers do.
 */
export class LocalHealth {
  readonly #max: number
  readonly #probeTimeoutMs: number
  #score = 0
  #loopScore = 0

  constructor(max: number, probeTimeoutMs: number) {
    this.#max = max
    this.#probeTimeoutMs = probeTimeoutMs
  }

  get score(): number {
    return Math.max(this.#score, this.#loopScore)
  }

  get multiplier(): number {
    return this.score + 1
  }

  /** By the delay of the event loop alone. */
  get loopMultiplier(): number {
    return this.#loopScore + 1
  }

  /** A probe was answered in time. */
  recordSuccess(): void {
    if (this.#score > 0) this.#score--
  }

  /**
   * Counts one for each sign of a slow node: a probe without any answer, a helper without a nack, a suspicion of this
   * node that had to be refuted.
   */
  recordFailure(by = 1): void {
    this.#score = Math.min(this.#max, this.#score + by)
  }

  /** The current delay of the event loop. Each quarter of the probe timeout counts one. */
  setLoopDelay(ms: number): void {
    this.#loopScore = Math.min(this.#max, Math.floor((4 * ms) / this.#probeTimeoutMs))
  }
}
