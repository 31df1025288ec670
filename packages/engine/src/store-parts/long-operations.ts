import type { AbortOptions } from '../interface/store.js'
import { checkOptionsObject, checkSignal } from '../tools/argument-types.js'

/** Tracks a store's long-running operations, such as checkpoints, so that closing the store can abort them. */
export class LongOperations {
  readonly #running = new Map<Promise<unknown>, AbortController>()

  /**
   * Runs `operation` with a signal that aborts when the caller aborts or the store closes. The operation must then undo
   * its work.
   */
  run<T>(options: AbortOptions | undefined, operation: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const caller = checkedSignal(options)
    if (caller?.aborted) return Promise.reject(caller.reason)
    const controller = new AbortController()
    const onAbort = () => controller.abort(caller?.reason)
    caller?.addEventListener('abort', onAbort)
    const running = operation(controller.signal).finally(() => {
      caller?.removeEventListener('abort', onAbort)
      this.#running.delete(running)
    })
    this.#running.set(running, controller)
    return running
  }

  /** Aborts all running operations, and resolves when they have ended. */
  async stop(reason: unknown): Promise<void> {
    for (const controller of this.#running.values()) controller.abort(reason)
    await Promise.allSettled(this.#running.keys())
  }
}

/** Waits for `promise` until the signal aborts. An abort ends only the wait, not the work behind the promise. */
export async function abortable<T>(promise: Promise<T>, options: AbortOptions | undefined): Promise<T> {
  const signal = checkedSignal(options)
  if (signal === undefined) return promise
  let onAbort = () => {}
  const aborted = new Promise<never>((_resolve, reject) => {
    onAbort = () => reject(signal.reason)
    if (signal.aborted) onAbort()
    else signal.addEventListener('abort', onAbort)
  })
  try {
    return await Promise.race([promise, aborted])
  } finally {
    signal.removeEventListener('abort', onAbort)
    // After an abort, a failure of the work is ignored.
    promise.catch(() => {})
  }
}

export function checkedSignal(options: AbortOptions | undefined): AbortSignal | undefined {
  checkOptionsObject('this call', options)
  checkSignal(options?.signal)
  return options?.signal
}
