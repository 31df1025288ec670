/** Cap on the reported stall, so that a long pause decays quickly. */
const stallMsMax = 2500
/** Milliseconds by which the reported stall decays per elapsed millisecond. */
const decayPerMs = 0.5

/**
 * Tracks the longest recent delay of a turn. It estimates how long requests may have waited in the kernel while this
 * process was starved of CPU, paused or busy.
 */
export class StallTracker {
  #stallMs = 0
  #turnAtMs = 0
  #dueAtMs = Number.POSITIVE_INFINITY

  stallMs(nowMs: number): number {
    const earlierMs = this.#stallMs - (nowMs - this.#turnAtMs) * decayPerMs
    return Math.min(stallMsMax, Math.max(0, earlierMs, nowMs - this.#dueAtMs))
  }

  /** Records that a turn began at `nowMs`, and that the next one is due at `wakeAtMs`. */
  recordTurn(nowMs: number, wakeAtMs: number): void {
    this.#stallMs = this.stallMs(nowMs)
    this.#turnAtMs = nowMs
    this.#dueAtMs = Math.max(nowMs, wakeAtMs)
  }
}
