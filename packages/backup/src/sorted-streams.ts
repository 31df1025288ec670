import { compareBytes } from '@caskade/engine'
import type { MergeWindow } from './record-merge.js'
import type { DumpPage } from './source.js'

/** Reads the next page of a stream in key order. Calls do not overlap. */
export type ReadPage = (after: Uint8Array) => Promise<DumpPage>

interface Stream {
  readonly read: ReadPage
  readonly ahead: Promise<DumpPage>[]
  /** Those that may have keys of the next window. Never empty. */
  pages: DumpPage[]
}

const pagesAhead = 4
/** Empty pages take memory too. */
const pageOverheadBytes = 256
const noRecords = new Uint8Array()
const endPage: DumpPage = { records: noRecords, last: undefined }

/** `undefined` is after all keys. */
const isBefore = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a !== undefined && (b === undefined || compareBytes(a, b) < 0)

/**
 * Reads sorted streams concurrently, and cuts them into consecutive key ranges that can be merged independently. It looks
 * only at the last key of each page, so a page that spans a cut is in both windows.
 */
export class SortedStreams implements AsyncDisposable {
  readonly #streams: Stream[]
  #after: Uint8Array
  #isClosed = false

  constructor(reads: readonly ReadPage[], after: Uint8Array) {
    const start: DumpPage = { records: noRecords, last: after }
    this.#after = after
    this.#streams = reads.map((read) => ({ read, ahead: [Promise.resolve(start)], pages: [start] }))
    for (const stream of this.#streams) this.#readAhead(stream)
  }

  #readAhead({ read, ahead }: Stream): void {
    while (ahead.length <= pagesAhead) {
      const page = ahead.at(-1)!.then(({ last }) => (last === undefined || this.#isClosed ? endPage : read(last)))
      // It is awaited in its turn.
      page.catch(() => {})
      ahead.push(page)
    }
  }

  /** The next window, of about `bytesMax`. If it reaches `limit`, its `last` is that same object. */
  async take(bytesMax: number, limit?: Uint8Array): Promise<MergeWindow> {
    const endOf = (stream: Stream | undefined) => stream?.pages.at(-1)?.last
    for (let bytes = 0; ; ) {
      let slowest = this.#streams[0]
      for (const stream of this.#streams) if (isBefore(endOf(stream), endOf(slowest))) slowest = stream
      if (slowest === undefined || !isBefore(endOf(slowest), limit)) return this.#cut(limit)
      const { records, last } = slowest.pages.at(-1)!
      if (!isBefore(this.#after, last)) slowest.pages = []
      else {
        bytes += pageOverheadBytes + records.length
        if (bytes >= bytesMax) return this.#cut(last)
      }
      slowest.pages.push(await slowest.ahead.shift()!)
      this.#readAhead(slowest)
    }
  }

  #cut(last: Uint8Array | undefined): MergeWindow {
    const layers = this.#streams.map(({ pages }) => ({ lists: pages.map(({ records }) => records) }))
    const window = { layers, after: this.#after, last }
    for (const stream of this.#streams) stream.pages = stream.pages.slice(-1)
    this.#after = last ?? this.#after
    return window
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await Promise.allSettled(this.#streams.flatMap(({ ahead }) => ahead))
  }
}
