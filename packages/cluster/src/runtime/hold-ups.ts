/** So that a long pause is soon forgotten. */
const heldUpMsMax = 2500
/** In each millisecond, so much of a delay is forgotten. */
const forgottenPerMs = 0.5

/**
 * For how long requests may have waited in the kernel, because this process had no core, was paused, or was busy: the longest
 * recent delay of a turn.
 */
export class HoldUps {
  #heldUpMs = 0
  #turnAtMs = 0
  #dueAtMs = Number.POSITIVE_INFINITY

  heldUpMs(nowMs: number): number {
    const earlierMs = this.#heldUpMs - (nowMs - this.#turnAtMs) * forgottenPerMs
    return Math.min(heldUpMsMax, Math.max(0, earlierMs, nowMs - this.#dueAtMs))
  }

  /** A turn has begun at `nowMs`, and the next one should begin at `wakeAtMs`. */
  noteTurn(nowMs: number, wakeAtMs: number): void {
    this.#heldUpMs = this.heldUpMs(nowMs)
    this.#turnAtMs = nowMs
    this.#dueAtMs = Math.max(nowMs, wakeAtMs)
  }
}
