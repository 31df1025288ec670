import { setTimeout as sleep } from 'node:timers/promises'
import { timerMsMax } from '@caskade/engine/internal'

/** A rate limiter in bytes per second. Idle time earns at most one second of burst credit. */
export class Pace {
  readonly #bytesPerSecond: number
  #dueMs = performance.now()

  /** A rate of 0 means no limit. */
  constructor(bytesPerSecond: number) {
    this.#bytesPerSecond = bytesPerSecond || Number.POSITIVE_INFINITY
  }

  async throttle(bytes: number, signal: AbortSignal | undefined): Promise<void> {
    const nowMs = performance.now()
    this.#dueMs = Math.max(this.#dueMs, nowMs - 1000) + (1000 * bytes) / this.#bytesPerSecond
    await pause(this.#dueMs - nowMs, signal)
  }
}

/** Sleeps for `ms` milliseconds, up to `timerMsMax`. If the signal aborts, rejects with its reason. */
export async function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  if (ms > 0) await sleep(Math.min(ms, timerMsMax), undefined, { signal }).catch(() => {})
  signal?.throwIfAborted()
}
