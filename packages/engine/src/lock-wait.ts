import { LockedError } from './errors.js'
import { sleep } from './real-timers.js'

export interface LockWaitOptions {
  /**
   * How long to wait for a directory that is open elsewhere, before `CASKADE_LOCKED`. Default 0; `Infinity` is allowed. The wait
   * keeps the process alive.
   */
  lockWaitMs?: number | undefined
  /** Ends that wait with the signal's reason. It has no effect if the directory is free. */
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
      // The sleeps count too, because fake timers stop the clock.
      const leftMs = Math.min(deadlineMs - performance.now(), lockWaitMs - sleptMs)
      if (!(error instanceof LockedError) || leftMs <= 0) throw error
      await sleep(Math.min(pollMs, Math.ceil(leftMs)))
      signal?.throwIfAborted()
    }
  }
}
