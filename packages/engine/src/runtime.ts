import { randomUUID } from 'node:crypto'
// The global `performance` is a getter, and a server reads the clock for each command.
import { performance } from 'node:perf_hooks'
import { clearTimeout, nextTurn, setImmediate, setTimeout, sleep, systemClock } from './real-timers.js'

/** Stops a timer. It does nothing if the timer has run. */
export type Cancel = () => void

/** Time, timers and chance. A database or node gets one at its start, and tests and the simulator give their own. */
export interface Runtime {
  /** Monotonic. */
  nowMs(): number
  /** Milliseconds since 1970. */
  wallMs(): number
  /** The timer keeps the process alive only with `holdsProcess`. */
  after(ms: number, task: () => void, holdsProcess?: boolean): Cancel
  /** At the end of this turn of the event loop. */
  soon(task: () => void): void
  /** These two keep the process alive, and also end under the fake timers of a test runner. */
  sleep(ms: number): Promise<void>
  nextTurn(): Promise<void>
  /** From 0 up to 1. Not for secrets. */
  random(): number
  /** No process gets the same one twice, or that of another process. */
  uniqueName(): string
}

/** Node runs a longer timer at once. */
const timerMsMax = 2 ** 31 - 1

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

/** As `setInterval`. It does not keep the process alive. */
export function every(runtime: Runtime, ms: number, task: () => void): Cancel {
  const run = () => {
    cancel = runtime.after(ms, run)
    task()
  }
  let cancel = runtime.after(ms, run)
  return () => cancel()
}

/** Resolves after this time, or as soon as the signal aborts. */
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

/** Asks every `everyMs` until the answer is true. False: it was not within `timeoutMs`. */
export async function until(
  runtime: Runtime,
  { timeoutMs, everyMs }: { readonly timeoutMs: number; readonly everyMs: number },
  predicate: () => boolean | Promise<boolean>,
): Promise<boolean> {
  for (const deadlineMs = runtime.nowMs() + timeoutMs; !(await predicate()); await runtime.sleep(everyMs))
    if (runtime.nowMs() >= deadlineMs) return false
  return true
}
