/**
 * A score of how likely this node itself is slow, from 0 (healthy) to `max`. A slow node misses acks and would declare
 * healthy nodes dead, so its probe timeouts are multiplied by score + 1.
 *
 * This is Lifeguard's local health multiplier (section IV-A). The score also reflects event loop delay, which reveals a
 * slow node earlier than missed acks do.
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

  /** The timeout multiplier from event loop delay alone, ignoring missed acks. */
  get loopMultiplier(): number {
    return this.#loopScore + 1
  }

  /** Lowers the score after a probe was acknowledged in time. */
  recordSuccess(): void {
    if (this.#score > 0) this.#score--
  }

  /**
   * Raises the score by one for each sign that this node is slow: a probe without any response, a missing nack, a late
   * timer, or a suspicion that this node had to refute.
   */
  recordFailure(by = 1): void {
    this.#score = Math.min(this.#max, this.#score + by)
  }

  /**
   * Records the current event loop delay. Each quarter of the probe timeout by which the loop is delayed counts as one
   * point of this node's slowness score.
   */
  setLoopDelay(ms: number): void {
    this.#loopScore = Math.min(this.#max, Math.floor((4 * ms) / this.#probeTimeoutMs))
  }
}
