import * as timers from 'node:timers'
import { scheduler } from 'node:timers/promises'

// The engine takes all its timers from this module. Test runners fake the global timers, and some also those of
// `node:timers`, and a store that waited for a fake timer would hang.

/**
 * Timers for work that no caller waits for. They are fake only if `node:timers` was patched before the engine was
 * loaded.
 */
export const { setImmediate, setTimeout, clearTimeout, setInterval, clearInterval } = timers

/**
 * In Node, the scheduler's methods are on its prototype, which no test runner patches. Other runtimes may not have them
 * there.
 */
const unpatched: Partial<typeof scheduler> = Object.getPrototypeOf(scheduler)

/** Resolves in the next event loop turn, after pending events have been handled. */
export const nextTurn: () => Promise<void> =
  unpatched.yield?.bind(scheduler) ?? (() => new Promise((resolve) => setImmediate(resolve)))

/** Resolves after `ms` milliseconds of real time, even under a test runner's fake timers. */
export const sleep: (ms: number) => Promise<void> =
  unpatched.wait?.bind(scheduler) ?? ((ms) => new Promise((resolve) => setTimeout(resolve, ms)))

/** Runs a function in the next event loop turn, like `setImmediate`, but unaffected by fake timers. */
export function inNextTurn(run: () => void): void {
  void nextTurn().then(run)
}

/**
 * Returns `Date.now()`. It looks up `Date` on each call, so that a store follows a fake clock installed after the store
 * was opened.
 */
export const systemClock = (): number => Date.now()
