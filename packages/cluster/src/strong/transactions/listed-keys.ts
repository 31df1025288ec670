import { compareBytes, type Entry, keysWithin, type ScanOptions, scanRange } from '@caskade/engine'
import { firstIndex } from '../../port/first-index.js'
import { noBytes } from '../commands/command.js'
import { WriteCursor } from '../journal/write-list.js'
import { nameOf } from './fetched-records.js'
import type { RecordRequest, RecordResponse, RequestedRange } from './large-run.js'

interface Page {
  readonly gte: Uint8Array
  readonly entries: readonly Entry[]
  /** See `ListedPage`. */
  readonly last: Uint8Array | undefined
}

const cachedPagesMax = 32
/** The first page of a scan is short: RANDOMKEY needs few keys of many ranges. */
const [firstKeysMax, laterKeysMax] = [300, 8192]

/** The stored keys of the home of a large command: rule 21 of docs/cluster/transactions.md. */
export class ListedKeys {
  readonly #fetch: (request: RecordRequest) => RecordResponse
  /** The latest page for each upper bound. A loop of SCAN takes only a few keys of it at a time. */
  readonly #cache = new Map<string, Page>()

  constructor(fetch: (request: RecordRequest) => RecordResponse) {
    this.#fetch = fetch
  }

  /** Of the records, only the keys, tags and times of expiry are known. */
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

  /** It may begin before the range. */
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
    for (const cursor = new WriteCursor().begin(lists[0]!); cursor.next(); ) {
      const { bytes, keyStart, keyEnd, expiresAt, tag } = cursor
      const key = bytes.subarray(keyStart, keyEnd)
      entries.push({ key, value: noBytes, sequence: 0, expiresAt, tag, version: 0, writtenAt: 0 })
    }
    return { gte: range.gte, entries, last }
  }
}
