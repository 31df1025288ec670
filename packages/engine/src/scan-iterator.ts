import { nextTurn } from './real-timers.js'
import type { Entry, Scan, Store } from './store.js'

/** Number of records after which an asynchronous scan yields to the event loop. */
const recordsPerTurn = 256

/** Wraps an iterator as a `Scan`. Breaking out of a synchronous or asynchronous loop calls the iterator's `return`. */
export function scanFromIterator(iterator: Iterator<Entry, undefined> & Pick<Scan, 'prepareStep' | 'passedKey'>): Scan {
  const scan: Scan = {
    prepareStep: () => iterator.prepareStep?.() ?? true,
    passedKey: () => iterator.passedKey?.(),
    [Symbol.iterator]: () => iterator,
    async *[Symbol.asyncIterator]() {
      let left = recordsPerTurn
      for (const entry of scanSteps(scan)) {
        if (entry !== undefined) yield entry
        if (entry !== undefined && left-- > 0) continue
        left = recordsPerTurn
        await nextTurn()
      }
    },
  }
  return scan
}

/**
 * Yields the records of a scan, and `undefined` wherever the caller should yield to the event loop. See
 * `Scan.prepareStep`.
 */
export function* scanSteps<T = Entry>(
  scan: Iterable<T> & Pick<Scan, 'prepareStep'>,
): Generator<T | undefined, undefined> {
  const entries = scan[Symbol.iterator]()
  try {
    for (;;) {
      while (scan.prepareStep?.() === false) yield undefined
      const { done, value } = entries.next()
      if (done) return
      yield value
    }
  } finally {
    entries.return?.()
  }
}

/**
 * Sorts the store's recent writes in steps, yielding to the event loop in between, so that the next scan does not block
 * on that sort.
 */
export async function prepareScan(store: Pick<Store, 'prepareScan'>): Promise<void> {
  while (!store.prepareScan()) await nextTurn()
}
