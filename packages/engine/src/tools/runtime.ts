import { randomUUID } from 'node:crypto'
// Import `performance`, because the global is a getter and a server reads the clock for every command.
import { performance } from 'node:perf_hooks'
import { clearTimeout, nextTurn, setImmediate, setTimeout, sleep, systemClock } from './real-timers.js'

/** Cancels a timer. It does nothing if the timer has already fired. */
export type Cancel = () => void

/** The source of time, timers and randomness for a database or node. Tests and the simulator inject their own. */
export interface Runtime {
  /** Returns a monotonic time in milliseconds. */
  nowMs(): number
  /** Returns the wall-clock time in milliseconds since the epoch. */
  wallMs(): number
  /** Runs `task` after `ms` milliseconds. The timer keeps the process alive only if `holdsProcess` is set. */
  after(ms: number, task: () => void, holdsProcess?: boolean): Cancel
  /** Runs `task` at the end of the current event loop turn. */
  soon(task: () => void): void
  /**
   * Resolves after `ms` milliseconds. Like `nextTurn`, it keeps the process alive and ignores a test runner's fake
   * timers.
   */
  sleep(ms: number): Promise<void>
  nextTurn(): Promise<void>
  /** Returns a random number in [0, 1). It is not cryptographically secure. */
  random(): number
  /** Returns a string that is unique across all calls and processes. */
  uniqueName(): string
}

/** Longest timer delay. Node fires a timer with a longer delay immediately. */
export const timerMsMax: number = 2 ** 31 - 1

export const realRuntime: Runtime = {
  nowMs: () => performance.now(),
  wallMs: systemClock,
  after(ms, task, holdsProcess) {
    const timer = setTimeout(task, Math.min(Math.max(ms, 0), timerMsMax))
    if (holdsProcess !== true) timer.unref()
    return () => clearTimeout(timer)
  },
  soon: (task) => void setImmediate(task),
  sleep,
  nextTurn,
  random: () => Math.random(),
  uniqueName: () => randomUUID(),
}

/** Runs `task` every `ms` milliseconds, like `setInterval`. The timer does not keep the process alive. */
export function every(runtime: Runtime, ms: number, task: () => void): Cancel {
  const run = () => {
    cancel = runtime.after(ms, run)
    task()
  }
  let cancel = runtime.after(ms, run)
  return () => cancel()
}

/** Resolves after `ms` milliseconds, or as soon as the signal aborts. */
export function sleepUnless(runtime: Runtime, ms: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      cancel()
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const cancel = runtime.after(ms, end, true)
    signal?.addEventListener('abort', end)
    if (signal?.aborted === true) end()
  })
}

/** Polls `predicate` every `everyMs` until it is true. Resolves to `false` if `timeoutMs` elapses first. */
export async function until(
  runtime: Runtime,
  { timeoutMs, everyMs }: { readonly timeoutMs: number; readonly everyMs: number },
  predicate: () => boolean | Promise<boolean>,
): Promise<boolean> {
  for (const deadlineMs = runtime.nowMs() + timeoutMs; !(await predicate()); await runtime.sleep(everyMs))
    if (runtime.nowMs() >= deadlineMs) return false
  return true
}
