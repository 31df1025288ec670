import { type BorrowedEntry, databaseOfKey, type Entry, hiddenSpaceOf, type Store } from '@caskade/engine'
import {
  inTurns,
  listPage,
  loadedSteps,
  realRuntime,
  recordIs,
  ScanWait,
  tagIs,
  threadTurn,
  yieldIfDue,
} from '@caskade/engine/internal'
import type { EmbeddedResults } from './database.js'

const skippedPerTurn = 1000

const pageBytes = 256 << 10

/**
 * Whether a scan shows the record to the user. A directory that a server wrote also holds internal records, and keys of
 * Redis databases other than 0.
 */
const isListed = (entry: Pick<Entry, 'key' | 'tag'>): boolean =>
  recordIs('listed', entry) && databaseOfKey(entry.key) === 0

/**
 * Whether a scan shows this zero-copy record to the user, as in `isListed`. For an ordinary record, it avoids
 * allocating a view of the key.
 */
function isBorrowedListed({ keyBytes, keyStart, keyEnd, tag }: BorrowedEntry): boolean {
  if (tagIs.listed(tag) && hiddenSpaceOf(keyBytes, keyStart, keyEnd) === 0)
    return databaseOfKey(keyBytes, keyStart, keyEnd) === 0
  return isListed({ key: keyBytes.subarray(keyStart, keyEnd), tag })
}

type BorrowedScan = ReturnType<Store['borrowRange']>

/** Lists the records under `prefix` in pages. Each page uses a new scan, so a stalled reader pins no files. */
export async function* pagesUnder(store: Store, prefix: Uint8Array): AsyncGenerator<Entry[], undefined> {
  let after: Uint8Array | undefined
  do {
    const page = await inTurns(
      realRuntime,
      listPage(store, { prefix, after, database: 0, limit: 2000, bytesMax: pageBytes }),
    )
    yield page.entries.filter(isListed)
    after = page.last
    if (after !== undefined) await realRuntime.nextTurn()
  } while (after !== undefined)
}

/**
 * The results of `keys`, `entries` and `scan` on an embedded database. Records are read without copying, so in a
 * forward scan of an on-disk store, `toResult` makes the only copy of a value.
 */
export class StoreResults<T> implements EmbeddedResults<T> {
  readonly #scan: () => BorrowedScan
  readonly #limit: number
  readonly #toResult: (entry: BorrowedEntry) => T

  constructor(scan: () => BorrowedScan, limit: number, toResult: (entry: BorrowedEntry) => T) {
    this.#scan = scan
    this.#limit = limit
    this.#toResult = toResult
  }

  [Symbol.iterator](): Generator<T, undefined> {
    return this.#results(false) as Generator<T, undefined>
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, undefined> {
    for (const result of this.#results(true)) {
      if (result instanceof ScanWait) await waitFor(result)
      else {
        // Count before yielding, because the caller may leave the loop at its first result.
        const turn = threadTurn.spend(1)
        if (turn !== undefined) await turn
        yield result
      }
    }
    await threadTurn.spend(1)
  }

  async toArray(): Promise<T[]> {
    const results: T[] = []
    for (const result of this.#results(true)) {
      if (result instanceof ScanWait) await waitFor(result)
      else {
        results.push(result)
        const turn = threadTurn.spend(1)
        if (turn !== undefined) await turn
      }
    }
    return yieldIfDue(results, 1)
  }

  /**
   * Yields the results. With `pauses`, it also yields a `ScanWait` during slow steps and disk reads, so that the caller
   * can yield to the event loop.
   */
  *#results(pauses: boolean): Generator<T | ScanWait, undefined> {
    const scan = this.#scan()
    let left = this.#limit
    let skipped = 1
    if (left <= 0) return void scan[Symbol.iterator]().return?.()
    for (const step of pauses ? loadedSteps(scan) : scan) {
      if (step instanceof ScanWait) yield step
      else if (!isBorrowedListed(step)) {
        if (pauses && skipped++ % skippedPerTurn === 0) yield new ScanWait()
      } else {
        yield this.#toResult(step)
        if (--left <= 0) return
      }
    }
  }
}

const waitFor = ({ loading }: ScanWait) => loading ?? threadTurn.spend(Number.POSITIVE_INFINITY)
