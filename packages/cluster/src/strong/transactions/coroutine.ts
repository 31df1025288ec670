/*
 * Generator-based coroutines, for writing work that waits for responses as sequential code. Promises are not used,
 * because they would resume outside the node's `tick`.
 */

/** Starts an asynchronous operation, and calls `ended` with its result later. */
type Suspension = (ended: (result: unknown) => void) => void

export type Coroutine<T = void> = Generator<Suspension, T, unknown>

export function* waitFor<T>(begin: (ended: (result: T) => void) => void): Coroutine<T> {
  return (yield begin) as T
}

export function start(work: Coroutine, ended: () => void): void {
  const next = (result?: unknown): void => {
    const { done, value } = work.next(result)
    if (done) ended()
    else value(next)
  }
  next()
}

/** Runs `work` for each item in order, with at most `concurrencyMax` items in progress at a time. */
export function* forEach<T>(items: readonly T[], concurrencyMax: number, work: (item: T) => Coroutine): Coroutine {
  let next = 0
  let running = Math.min(concurrencyMax, items.length)
  let ended: ((result: undefined) => void) | undefined
  function* worker(): Coroutine {
    while (next < items.length) yield* work(items[next++]!)
  }
  for (let workers = running; workers > 0; workers--) start(worker(), () => --running === 0 && ended?.(undefined))
  if (running > 0) yield* waitFor((resume) => (ended = resume))
}
