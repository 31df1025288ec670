/* Work that waits for answers, written as a sequence. Promises would go on outside of the node's turns. */

/** Begins something, and calls `ended` later. */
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

/** Works on the items in their order, on up to `concurrencyMax` at the same time. */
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
