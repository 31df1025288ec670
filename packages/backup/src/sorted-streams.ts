import { compareBytes } from '@caskade/engine'
import { RecordCursor } from './backup-record-format.js'
import type { MergeWindow } from './record-merge.js'
import type { DumpPage } from './source.js'

/** Reads the page of a sorted stream that follows the key `after`. Calls never overlap. */
export type ReadPage = (after: Uint8Array) => Promise<DumpPage>

interface Stream {
  readonly read: ReadPage
  readonly prefetched: Promise<DumpPage>[]
  /** Fetched pages of records that may hold keys for the next `take` call. Never empty. */
  pages: DumpPage[]
  /** Size of the most recently fetched page in bytes, including records that earlier `take` calls have consumed. */
  pageBytes: number
}

const pagesAhead = 4
/**
 * A stream normally prefetches `pagesAhead` pages of records. It prefetches only one if its last page was larger than
 * this, or if it has not read a page yet.
 */
const longPageBytes = 2 << 20
/** Bytes counted for each page in addition to its records, because empty pages also use memory. */
const pageOverheadBytes = 256
const noRecords = new Uint8Array()
const endPage: DumpPage = { records: noRecords, last: undefined }

/** Whether key `a` sorts before key `b`, where `undefined` sorts after all keys. */
const isBefore = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a !== undefined && (b === undefined || compareBytes(a, b) < 0)

/**
 * Splits a list into the records up to `key` and the rest. The first half is copied, because sending a view to a worker
 * thread would copy its entire buffer.
 */
function splitAt(records: Uint8Array, key: Uint8Array | undefined): [Uint8Array, Uint8Array] {
  for (const cursor = new RecordCursor(records); key !== undefined && cursor.next();)
    if (cursor.compareKey(key) > 0) return [cursor.bytes.slice(0, cursor.start), records.subarray(cursor.start)]
  return [records, noRecords]
}

/**
 * Reads sorted streams concurrently, and cuts them into windows: consecutive key ranges that can be merged
 * independently. It parses only the pages that straddle a cut.
 */
export class SortedStreams implements AsyncDisposable {
  readonly #streams: Stream[]
  #after: Uint8Array
  #isClosed = false

  constructor(reads: readonly ReadPage[], after: Uint8Array) {
    const start: DumpPage = { records: noRecords, last: after }
    this.#after = after
    this.#streams = reads.map((read) => ({ read, prefetched: [Promise.resolve(start)], pages: [start], pageBytes: 0 }))
    for (const stream of this.#streams) this.#readAhead(stream)
  }

  #readAhead({ read, prefetched, pageBytes }: Stream): void {
    while (prefetched.length <= (pageBytes > 0 && pageBytes <= longPageBytes ? pagesAhead : 1)) {
      const page = prefetched.at(-1)!.then(({ last }) => (last === undefined || this.#isClosed ? endPage : read(last)))
      // Prevent an unhandled rejection. The error is thrown when `take` awaits the page.
      page.catch(() => {})
      prefetched.push(page)
    }
  }

  /**
   * Returns the records of the next key range, about `bytesMax` bytes in total. If the range reaches `limit`, its
   * `last` is the `limit` object itself, so callers can compare by identity.
   */
  async take(bytesMax: number, limit?: Uint8Array): Promise<MergeWindow> {
    const endOf = (stream: Stream | undefined) => stream?.pages.at(-1)?.last
    for (let bytes = 0; ;) {
      let slowest = this.#streams[0]
      for (const stream of this.#streams) if (isBefore(endOf(stream), endOf(slowest))) slowest = stream
      if (slowest === undefined || !isBefore(endOf(slowest), limit)) return this.#cut(limit)
      const { last } = slowest.pages.at(-1)!
      if (!isBefore(this.#after, last)) slowest.pages = []
      else {
        bytes += pageOverheadBytes + slowest.pageBytes
        if (bytes >= bytesMax) return this.#cut(last)
      }
      slowest.pages.push(await slowest.prefetched.shift()!)
      slowest.pageBytes = slowest.pages.at(-1)!.records.length
      this.#readAhead(slowest)
    }
  }

  #cut(last: Uint8Array | undefined): MergeWindow {
    const layers = this.#streams.map((stream) => {
      const lists = stream.pages.map(({ records }) => records)
      const [taken, rest] = splitAt(lists.pop()!, last)
      stream.pages = [{ records: rest, last: stream.pages.at(-1)!.last }]
      return { lists: [...lists, taken] }
    })
    const window = { layers, after: this.#after, last }
    this.#after = last ?? this.#after
    return window
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await Promise.allSettled(this.#streams.flatMap(({ prefetched }) => prefetched))
  }
}
