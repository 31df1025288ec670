import { compareBytes } from '@caskade/engine'
import { RecordCursor } from './backup-record-format.js'
import type { MergeWindow } from './record-merge.js'
import type { DumpPage } from './source.js'

/** Reads the next page of a stream in key order. Calls do not overlap. */
export type ReadPage = (after: Uint8Array) => Promise<DumpPage>

interface Stream {
  readonly read: ReadPage
  readonly prefetched: Promise<DumpPage>[]
  /** Those that may have keys of the next window. Never empty. */
  pages: DumpPage[]
  /** Length of the last page, including what earlier windows have taken. */
  pageBytes: number
}

const pagesAhead = 4
/** A stream reads less ahead at first, and after a longer page. */
const longPageBytes = 2 << 20
/** Empty pages take memory too. */
const pageOverheadBytes = 256
const noRecords = new Uint8Array()
const endPage: DumpPage = { records: noRecords, last: undefined }

/** `undefined` is after all keys. */
const isBefore = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a !== undefined && (b === undefined || compareBytes(a, b) < 0)

/** The records up to the key, and the others. The first are copied, because a thread gets the whole buffer of a view. */
function splitAt(records: Uint8Array, key: Uint8Array | undefined): [Uint8Array, Uint8Array] {
  for (const cursor = new RecordCursor(records); key !== undefined && cursor.next(); )
    if (cursor.compareKey(key) > 0) return [cursor.bytes.slice(0, cursor.start), records.subarray(cursor.start)]
  return [records, noRecords]
}

/**
 * Reads sorted streams concurrently, and cuts them into consecutive key ranges that can be merged independently. It reads
 * the records only of the pages at a cut.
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
      // It is awaited in its turn.
      page.catch(() => {})
      prefetched.push(page)
    }
  }

  /** The next window, of about `bytesMax`. If it reaches `limit`, its `last` is that same object. */
  async take(bytesMax: number, limit?: Uint8Array): Promise<MergeWindow> {
    const endOf = (stream: Stream | undefined) => stream?.pages.at(-1)?.last
    for (let bytes = 0; ; ) {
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
