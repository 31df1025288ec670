/** The meter wants a turn at least this often. The heartbeats of strong partitions need as many. */
const turnEveryMs = 125
/** Shorter delays are ordinary scheduling. */
const delayMsMin = 30

/** Measures the share of the time in which the process was due to run and did not. */
export class StarvationMeter {
  wakeAtMs: number
  readonly #cpuMs: () => number
  #lateMs = 0
  #usedMs: number

  /** `cpuMs`: the CPU time used so far. A node that is late because it works is busy, and its load would only move with it. */
  constructor(nowMs: number, cpuMs: () => number = () => 0) {
    this.wakeAtMs = nowMs
    this.#cpuMs = cpuMs
    this.#usedMs = cpuMs()
  }

  onTurn(nowMs: number): void {
    const lateMs = nowMs - this.wakeAtMs
    // On average the process has stopped halfway to the turn that was due.
    if (lateMs > delayMsMin) this.#lateMs += lateMs + turnEveryMs / 2
    this.wakeAtMs = nowMs + turnEveryMs
  }

  /** The share since the last call, which was `elapsedMs` ago. */
  sample(elapsedMs: number): number {
    const usedMs = this.#cpuMs()
    const starvedMs = Math.min(this.#lateMs, elapsedMs - (usedMs - this.#usedMs))
    this.#lateMs = 0
    this.#usedMs = usedMs
    return starvedMs > 0 ? starvedMs / elapsedMs : 0
  }
}
