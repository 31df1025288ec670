import type { Entry, Scan, Store } from '../interface/store.js'
import { nextTurn } from '../tools/real-timers.js'

/** Number of records after which an asynchronous scan yields to the event loop. */
const recordsPerTurn = 256

/** Wraps an iterator as a `Scan`. Breaking out of a synchronous or asynchronous loop calls the iterator's `return`. */
export function scanFromIterator(
  iterator: Iterator<Entry, undefined> & Pick<Scan, 'prepareStep' | 'loadStep' | 'passedKey'>,
): Scan {
  const scan: Scan = {
    prepareStep: () => iterator.prepareStep?.() ?? true,
    loadStep: () => iterator.loadStep?.() ?? iterator.prepareStep?.() ?? true,
    passedKey: () => iterator.passedKey?.(),
    [Symbol.iterator]: () => iterator,
    async *[Symbol.asyncIterator]() {
      let left = recordsPerTurn
      for (const step of loadedSteps(scan)) {
        if (step instanceof ScanWait) await (step.loading ?? nextTurn())
        else {
          yield step
          if (left-- > 0) continue
          await nextTurn()
        }
        left = recordsPerTurn
      }
    },
  }
  return scan
}

/** A point at which the reader of `loadedSteps` must await `loading`, or without it the next event loop turn. */
export class ScanWait {
  readonly loading: Promise<void> | undefined

  constructor(loading?: Promise<void>) {
    this.loading = loading
  }
}

/** Yields the records of a scan without waiting for the disk, and a `ScanWait` where `Scan.loadStep` asks for one. */
export function* loadedSteps<T>(
  scan: Iterable<T> & Pick<Scan, 'prepareStep' | 'loadStep'>,
): Generator<T | ScanWait, undefined> {
  const entries = scan[Symbol.iterator]()
  try {
    for (;;) {
      const isReady = scan.loadStep?.() ?? scan.prepareStep?.() ?? true
      if (isReady !== true) yield new ScanWait(isReady || undefined)
      else {
        const { done, value } = entries.next()
        if (done) return
        yield value
      }
    }
  } finally {
    entries.return?.()
  }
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
