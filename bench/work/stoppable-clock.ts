import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers'
import timerPromises from 'node:timers/promises'

type Callback = (...args: unknown[]) => void

/**
 * Wraps the clocks and timers of this thread, and returns a function that stops them for good: the time then stays the
 * same, and no timer calls back. Call it before the program loads, since modules keep the functions that they import.
 */
export function installStoppableClock(): () => void {
  let stoppedAt: { monotonicMs: number; wallMs: number } | undefined
  const [monotonicMs, wallMs] = [performance.now.bind(performance), Date.now]
  performance.now = () => stoppedAt?.monotonicMs ?? monotonicMs()
  Date.now = () => stoppedAt?.wallMs ?? wallMs()

  for (const name of ['setTimeout', 'setInterval'] as const) {
    const start: (callback: Callback, ms?: number) => NodeJS.Timeout = timers[name]
    const wrapped = (callback: Callback, ms?: number, ...args: unknown[]): NodeJS.Timeout =>
      start(() => stoppedAt === undefined && callback(...args), ms)
    for (const holder of [timers, globalThis]) Object.assign(holder, { [name]: wrapped })
  }

  const unlessStopped = <Value>(value: Value): Value | Promise<never> =>
    stoppedAt === undefined ? value : new Promise(() => {})
  const { setTimeout: sleep, scheduler } = timerPromises
  timerPromises.setTimeout = (ms, value, options) => sleep(ms, value, options).then(unlessStopped)
  Object.getPrototypeOf(scheduler).wait = (ms: number, options?: object) =>
    timerPromises.setTimeout(ms, undefined, options)
  syncBuiltinESMExports()

  return () => {
    stoppedAt ??= { monotonicMs: monotonicMs(), wallMs: wallMs() }
  }
}
