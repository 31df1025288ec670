import type { Store } from '@caskade/engine'

/**
 * The unpaid write delay at which a node holds back the writes of its peers. The engine blocks the thread at one
 * second, so the rest is left for the write that is in progress.
 */
const delayMsMax = 250

/**
 * Takes an engine store's `backpressure` pauses for the writes that come from other nodes. No client of this node awaits
 * a pause for those, so their delay would accumulate until the engine blocks the event loop.
 */
export class WritePause {
  readonly #store: Pick<Store, 'writeDelayMs' | 'backpressure'>
  readonly #onEnd: () => void
  #isPausing = false

  constructor(store: Pick<Store, 'writeDelayMs' | 'backpressure'>, onEnd: () => void) {
    this.#store = store
    this.#onEnd = onEnd
  }

  /** Starts a pause if one is due, and returns whether one is running. `onEnd` is called when it is over. */
  isThrottled(): boolean {
    if (this.#isPausing || (this.#store.writeDelayMs ?? 0) < delayMsMax) return this.#isPausing
    this.#isPausing = true
    void Promise.resolve(this.#store.backpressure()).then(() => {
      this.#isPausing = false
      this.#onEnd()
    })
    return true
  }
}
