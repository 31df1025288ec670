import { nextTurn } from './real-timers.js'

/** Number of operations after which the caller yields to the event loop. */
const operationsPerTurn = 1000

/**
 * Makes a loop of awaited operations yield to the event loop periodically. Most engine operations complete
 * synchronously, so such a loop would otherwise stay in the microtask queue and starve timers and sockets.
 */
export class EventTurn {
  #left = operationsPerTurn

  /**
   * Counts operations. After every 1,000, returns a promise that resolves in the next event loop turn, and otherwise
   * `undefined`.
   */
  spend(operations: number): Promise<void> | undefined {
    this.#left -= operations
    if (this.#left > 0) return undefined
    this.#left = operationsPerTurn
    return nextTurn()
  }
}
