import { compareBytes, type Entry, keysWithin, type ScanOptions, scanRange } from '@caskade/engine'
import { firstIndex } from '../../port/first-index.js'
import { noBytes } from '../commands/command.js'
import { WriteCursor } from '../journal/write-list.js'
import { nameOf } from './fetched-records.js'
import type { RecordRequest, RecordResponse, RequestedRange } from './large-run.js'

interface Page {
  readonly gte: Uint8Array
  readonly entries: readonly Entry[]
  /** The key after which the next page starts, or `undefined` at the end. See `ListedPage.last`. */
  readonly last: Uint8Array | undefined
}

const cachedPagesMax = 32
/**
 * Number of keys per request of a range scan. The first request is short, because `RANDOMKEY` needs only a few keys
 * from each of many ranges.
 */
const [firstKeysMax, laterKeysMax] = [300, 8192]

/**
 * Range scans for a command in a worker thread. Lists the stored keys of the partition that will commit the command,
 * fetching one page of results at a time (transactions.md, rule 21).
 */
export class ListedKeys {
  readonly #fetch: (request: RecordRequest) => RecordResponse
  /**
   * Caches the latest page of range scan results, keyed by the range's upper bound. A script that loops over `SCAN`
   * consumes only a few keys of a page per call.
   */
  readonly #cache = new Map<string, Page>()

  constructor(fetch: (request: RecordRequest) => RecordResponse) {
    this.#fetch = fetch
  }

  /** Iterates over the records in a range. The entries have only their key, tag and expiry time, and no value. */
  *within(options: Omit<ScanOptions, 'limit'>): Generator<Entry> {
    let { after } = options
    let limit = firstKeysMax
    do {
      const bounds = keysWithin(scanRange({ ...options, after }))
      if (bounds === undefined) return
      const range = { gte: bounds.lower, lt: bounds.upper, reverse: options.reverse === true, limit }
      const { entries, last } = range.reverse ? this.#read(range) : this.#pageWith(range)
      for (let at = firstIndex(entries, ({ key }) => compareBytes(key, range.gte) < 0); at < entries.length; at++)
        yield entries[at]!
      after = last
      limit = laterKeysMax
    } while (after !== undefined)
  }

  /**
   * Returns a page of range scan results that includes the first keys of `range`. If the page comes from the cache, it
   * may also have keys before the range.
   */
  #pageWith(range: RequestedRange): Page {
    const name = nameOf(range.lt ?? noBytes)
    const cached = this.#cache.get(name)
    if (
      cached &&
      compareBytes(cached.gte, range.gte) <= 0 &&
      (!cached.last || compareBytes(range.gte, cached.last) <= 0)
    )
      return cached
    if (this.#cache.size === cachedPagesMax) this.#cache.clear()
    const page = this.#read(range)
    this.#cache.set(name, page)
    return page
  }

  #read(range: RequestedRange): Page {
    const { lists, last } = this.#fetch({ kind: 'listing', keys: [], range })
    const entries: Entry[] = []
    for (const cursor = new WriteCursor().begin(lists[0]!); cursor.next();) {
      const { bytes, keyStart, keyEnd, expiresAt, tag } = cursor
      const key = bytes.subarray(keyStart, keyEnd)
      entries.push({ key, value: noBytes, sequence: 0, expiresAt, tag, version: 0, writtenAt: 0 })
    }
    return { gte: range.gte, entries, last }
  }
}
