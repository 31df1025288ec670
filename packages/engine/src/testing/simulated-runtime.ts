import type { Cancel, Runtime } from '../tools/runtime.js'
import { SeededRandom } from './seeded-random.js'

/**
 * A `Runtime` with virtual time, which passes only in `advance`, `finish` and `work`. Timers that are due at the same
 * time run in the order in which they were set.
 */
export class SimulatedRuntime implements Runtime {
  readonly #random = new SeededRandom(1)
  readonly #timers = new Set<{ readonly atMs: number; readonly task: () => void }>()
  #nowMs = 0
  #names = 0

  readonly nowMs = (): number => this.#nowMs
  readonly wallMs = (): number => 1_700_000_000_000 + Math.floor(this.#nowMs)
  readonly random = (): number => this.#random.next()
  readonly uniqueName = (): string => String(++this.#names)
  readonly soon = (task: () => void): void => void this.after(0, task)
  readonly sleep = (ms: number): Promise<void> => new Promise((resolve) => this.after(ms, resolve))
  readonly nextTurn = (): Promise<void> => this.sleep(0)

  after(ms: number, task: () => void): Cancel {
    const timer = { atMs: this.#nowMs + Math.max(ms, 0), task }
    this.#timers.add(timer)
    return () => void this.#timers.delete(timer)
  }

  /** Simulates work that blocks the event loop for `ms`: time advances, but no timer runs. */
  work(ms: number): void {
    this.#nowMs += ms
  }

  advance(ms: number): Promise<void> {
    return this.finish(this.sleep(ms))
  }

  /** Runs timers until the promise has settled. */
  async finish<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    const settle = () => (isSettled = true)
    promise.then(settle, settle)
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve))
      if (isSettled) return promise
      const [next] = [...this.#timers].sort((a, b) => a.atMs - b.atMs)
      if (next === undefined) continue
      this.#timers.delete(next)
      this.#nowMs = Math.max(this.#nowMs, next.atMs)
      next.task()
    }
  }
}
