import { LockedError } from '../errors/errors.js'
import { sleep } from '../tools/real-timers.js'

/** Options for waiting until another user of a directory releases its lock. */
export interface LockWaitOptions {
  /**
   * Maximum time to wait for a directory that is open elsewhere, in milliseconds, before throwing `CASKADE_LOCKED`.
   * `Infinity` is allowed. The wait keeps the process alive.
   * @default 0
   */
  lockWaitMs?: number | undefined
  /**
   * Cancels the wait for the directory's lock, so that the open rejects with the signal's reason. It has no effect if
   * the directory is not locked.
   */
  signal?: AbortSignal | undefined
}

const pollMs = 50

/** Repeats `open` while it throws `LockedError`. It polls, because a blocking flock(2) could not be cancelled. */
export async function waitForLock<T>({ lockWaitMs = 0, signal }: LockWaitOptions, open: () => Promise<T>): Promise<T> {
  const deadlineMs = performance.now() + lockWaitMs
  for (let sleptMs = 0; ; sleptMs += pollMs) {
    try {
      return await open()
    } catch (error) {
      // Also count the time slept, because a test's fake timers can freeze `performance.now()`.
      const leftMs = Math.min(deadlineMs - performance.now(), lockWaitMs - sleptMs)
      if (!(error instanceof LockedError) || leftMs <= 0) throw error
      await sleep(Math.min(pollMs, Math.ceil(leftMs)))
      signal?.throwIfAborted()
    }
  }
}
