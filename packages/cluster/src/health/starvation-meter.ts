/**
 * CPU starvation is measured by how late the node's timer fires. This is the longest interval between those timers.
 * Replication heartbeats already wake the node just as often.
 */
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
    // Add half a timer interval to the lateness, because on average the stall began that long before the timer was due.
    if (lateMs > delayMsMin) this.#lateMs += lateMs + turnEveryMs / 2
    this.wakeAtMs = nowMs + turnEveryMs
  }

  /**
   * Returns the fraction of `elapsedMs` (the time since the last call) in which the process was starved of CPU, and
   * starts a new measurement.
   */
  sample(elapsedMs: number): number {
    const usedMs = this.#cpuMs()
    const starvedMs = Math.min(this.#lateMs, elapsedMs - (usedMs - this.#usedMs))
    this.#lateMs = 0
    this.#usedMs = usedMs
    return starvedMs > 0 ? starvedMs / elapsedMs : 0
  }
}
