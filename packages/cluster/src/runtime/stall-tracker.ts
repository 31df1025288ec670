/** Cap on the reported event loop stall, so that the estimate recovers quickly after a long pause. */
const stallMsMax = 2500
/** Milliseconds by which the reported stall decays per elapsed millisecond. */
const decayPerMs = 0.5

/**
 * Tracks the longest recent event loop stall, measured as the lateness of the node's scheduled work. It estimates how
 * long requests may have waited in the kernel while this process was starved of CPU, paused or busy.
 */
export class StallTracker {
  #stallMs = 0
  #turnAtMs = 0
  #dueAtMs = Number.POSITIVE_INFINITY

  stallMs(nowMs: number): number {
    const earlierMs = this.#stallMs - (nowMs - this.#turnAtMs) * decayPerMs
    return Math.min(stallMsMax, Math.max(0, earlierMs, nowMs - this.#dueAtMs))
  }

  /** Records that the node ran its pending work at `nowMs`, and is due to run again at `wakeAtMs`. */
  recordTurn(nowMs: number, wakeAtMs: number): void {
    this.#stallMs = this.stallMs(nowMs)
    this.#turnAtMs = nowMs
    this.#dueAtMs = Math.max(nowMs, wakeAtMs)
  }
}
