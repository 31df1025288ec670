import { readFileSync } from 'node:fs'
import { realRuntime } from '@caskade/engine/internal'

const readEveryMs = 20
const msPerTick = 10

/** Returns this thread's CPU time, or `undefined` if the operating system does not report it. */
function threadCpuMs(): number | undefined {
  try {
    const [user, system] = readFileSync('/proc/thread-self/stat', 'latin1').split(') ').at(-1)!.split(' ').slice(11)
    return msPerTick * (Number(user) + Number(system)) || undefined
  } catch {
    return undefined
  }
}

/**
 * The clock for the time limit of a script that runs in the worker thread. It stops while the worker waits for the main
 * thread, and on Linux also while the worker waits for a CPU.
 */
export class WorkClock {
  #waitedMs = 0
  #freeMs = 0
  #readAtMs = Number.NEGATIVE_INFINITY
  #workedMs = 0
  #latestMs = 0

  readonly now = (): number => {
    const awakeMs = realRuntime.nowMs() - this.#waitedMs
    if (awakeMs - this.#readAtMs > readEveryMs) {
      this.#readAtMs = awakeMs
      this.#workedMs = threadCpuMs() ?? awakeMs
    }
    this.#latestMs = Math.max(this.#latestMs, this.#workedMs + awakeMs - this.#readAtMs - this.#freeMs)
    return this.#latestMs
  }

  waited(ms: number): void {
    this.#waitedMs += ms
  }

  /** Exempts `ms` milliseconds of work from the time limit. */
  allow(ms: number): void {
    this.#freeMs += ms
  }
}
