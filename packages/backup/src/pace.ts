import { setTimeout as sleep } from 'node:timers/promises'

/** Keeps work at a rate. Time in which less was done gives no credit beyond a second. */
export class Pace {
  readonly #bytesPerSecond: number
  #dueMs = performance.now()

  /** 0: no limit. */
  constructor(bytesPerSecond: number) {
    this.#bytesPerSecond = bytesPerSecond || Number.POSITIVE_INFINITY
  }

  async throttle(bytes: number, signal: AbortSignal | undefined): Promise<void> {
    const nowMs = performance.now()
    this.#dueMs = Math.max(this.#dueMs, nowMs - 1000) + (1000 * bytes) / this.#bytesPerSecond
    await pause(this.#dueMs - nowMs, signal)
  }
}

/** Rejects with the reason of the signal. */
export async function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  if (ms > 0) await sleep(ms, undefined, { signal }).catch(() => {})
  signal?.throwIfAborted()
}
