/** A turn that is late by less is on time. */
const lateMsMin = 20
/** So that a long pause is soon forgotten. */
const heldUpMsMax = 3000

/**
 * For how long requests may have waited in the kernel, because this process had no core, was paused, or was busy. That is the
 * sum of the delays of its turns, less the time for which they have been on time since.
 */
export class HoldUps {
  #heldUpMs = 0
  #turnAtMs = 0
  #dueAtMs = Number.POSITIVE_INFINITY

  heldUpMs(nowMs: number): number {
    const lateMs = nowMs - this.#dueAtMs
    if (lateMs >= lateMsMin) return Math.min(heldUpMsMax, this.#heldUpMs + lateMs)
    return Math.max(0, this.#heldUpMs - (nowMs - this.#turnAtMs))
  }

  /** A turn has begun at `nowMs`, and the next one should begin at `wakeAtMs`. */
  noteTurn(nowMs: number, wakeAtMs: number): void {
    this.#heldUpMs = this.heldUpMs(nowMs)
    this.#turnAtMs = nowMs
    this.#dueAtMs = Math.max(nowMs, wakeAtMs)
  }
}
