/** Maximum interval between the meter's wake-ups. The heartbeats of strong partitions wake the node just as often. */
const turnEveryMs = 125
/** Timer delays up to this length are ordinary scheduling jitter, and are ignored. */
const delayMsMin = 30

/** Measures CPU starvation: the fraction of time in which the process was due to run but did not. */
export class StarvationMeter {
  wakeAtMs: number
  readonly #cpuMs: () => number
  #lateMs = 0
  #usedMs: number

  /**
   * `cpuMs` returns the CPU time used so far. Delays caused by the node's own work do not count as starvation, because
   * transferring leadership would only move that load to another node.
   */
  constructor(nowMs: number, cpuMs: () => number = () => 0) {
    this.wakeAtMs = nowMs
    this.#cpuMs = cpuMs
    this.#usedMs = cpuMs()
  }

  onTurn(nowMs: number): void {
    const lateMs = nowMs - this.wakeAtMs
    // On average, the stall began half an interval before the timer was due.
    if (lateMs > delayMsMin) this.#lateMs += lateMs + turnEveryMs / 2
    this.wakeAtMs = nowMs + turnEveryMs
  }

  /** Returns the starved fraction of the `elapsedMs` since the last call, and starts a new sample. */
  sample(elapsedMs: number): number {
    const usedMs = this.#cpuMs()
    const starvedMs = Math.min(this.#lateMs, elapsedMs - (usedMs - this.#usedMs))
    this.#lateMs = 0
    this.#usedMs = usedMs
    return starvedMs > 0 ? starvedMs / elapsedMs : 0
  }
}
