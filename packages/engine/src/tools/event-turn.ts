import { nextTurn } from './real-timers.js'

/** Number of operations after which the callers yield to the event loop. */
const operationsPerTurn = 1000

/**
 * Makes loops of awaited operations yield to the event loop periodically. Most engine operations complete
 * synchronously, so such loops would otherwise stay in the microtask queue and starve timers and sockets.
 *
 * While one caller waits, all later ones queue behind it, and each turn resumes the callers of about 1,000 operations.
 * The work between two turns therefore does not grow with the number of callers.
 */
export class EventTurn {
  #left = operationsPerTurn
  /** The turn for which the end of the queue waits, or `undefined` if no caller waits. */
  #last: Promise<void> | undefined

  /**
   * Counts operations, at least one for each call. After every 1,000, and while earlier callers still wait, it returns
   * a promise that resolves in a later event loop turn. Otherwise it returns `undefined`.
   */
  spend(operations: number): Promise<void> | undefined {
    this.#left -= operations || 1
    return this.#left > 0 ? this.#last : this.#addTurn()
  }

  #addTurn(): Promise<void> {
    this.#left = operationsPerTurn
    const turn = (this.#last?.then(nextTurn) ?? nextTurn()).then(() => {
      if (this.#last === turn) this.#last = undefined
    })
    this.#last = turn
    return turn
  }
}

/** Counts the operations of all databases in this thread, because they share one event loop. */
export const threadTurn: EventTurn = new EventTurn()

/** Returns the `result` of some operations, or a promise of it if their caller must yield to the event loop first. */
export function yieldIfDue<T>(result: T, operations: number): T | Promise<T> {
  const turn = threadTurn.spend(operations)
  return turn === undefined ? result : resolveAfter(turn, result)
}

/** Like `yieldIfDue`, for the result of a call that is still running. */
export const yieldAfter = <T>(call: Promise<T>, operations: number): Promise<T> =>
  call.then((result) => yieldIfDue(result, operations))

/** Inlining this closure would make `yieldIfDue` allocate a context on every call. */
const resolveAfter = <T>(turn: Promise<void>, result: T): Promise<T> => turn.then(() => result)
