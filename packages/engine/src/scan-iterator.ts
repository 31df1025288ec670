import { nextTurn } from './real-timers.js'
import type { Entry, Scan, Store } from './store.js'

/** So many records an asynchronous scan yields before it lets the event loop handle other events. */
const recordsPerTurn = 256

/** Makes a scan of an iterator. Breaking out of the iteration, synchronous or not, calls the iterator's `return`. */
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

/** The records of a scan, and `undefined` wherever the caller should take a break: see `Scan.prepareStep`. */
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

/** A scan first sorts the newest writes. This lets it do that in steps. */
export async function prepareScan(store: Pick<Store, 'prepareScan'>): Promise<void> {
  while (!store.prepareScan()) await nextTurn()
}
