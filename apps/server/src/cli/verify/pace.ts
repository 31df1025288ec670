import { setTimeout as delay } from 'node:timers/promises'

/** Releases all waiting clients together at a fixed interval, so that their requests overlap despite the low rate. */
export class Pace {
  readonly #timer: NodeJS.Timeout
  readonly #waiting: (() => void)[] = []
  #hurriesUntilMs = 0

  constructor(intervalMs: number) {
    this.#timer = setInterval(() => this.#release(), intervalMs)
  }

  next(): Promise<void> {
    if (performance.now() < this.#hurriesUntilMs) return delay(1)
    return new Promise((resolve) => this.#waiting.push(resolve))
  }

  /**
   * Lets the clients send without waiting for the interval, for `ms` milliseconds, so that an injected fault hits
   * requests in flight.
   */
  hurry(ms: number): void {
    this.#hurriesUntilMs = performance.now() + ms
    this.#release()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.hurry(Number.POSITIVE_INFINITY)
  }

  #release(): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }
}
