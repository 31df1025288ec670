/** So that a long pause is soon forgotten. */
const stallMsMax = 2500
/** In each millisecond, so much of a delay is forgotten. */
const decayPerMs = 0.5

/**
 * For how long requests may have waited in the kernel, because this process had no core, was paused, or was busy: the longest
 * recent delay of a turn.
 */
export class StallTracker {
  #stallMs = 0
  #turnAtMs = 0
  #dueAtMs = Number.POSITIVE_INFINITY

  stallMs(nowMs: number): number {
    const earlierMs = this.#stallMs - (nowMs - this.#turnAtMs) * decayPerMs
    return Math.min(stallMsMax, Math.max(0, earlierMs, nowMs - this.#dueAtMs))
  }

  /** A turn has begun at `nowMs`, and the next one should begin at `wakeAtMs`. */
  recordTurn(nowMs: number, wakeAtMs: number): void {
    this.#stallMs = this.stallMs(nowMs)
    this.#turnAtMs = nowMs
    this.#dueAtMs = Math.max(nowMs, wakeAtMs)
  }
}
