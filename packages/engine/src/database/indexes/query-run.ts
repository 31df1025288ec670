import { CaskadeError } from '../../errors/errors.js'
import type { IndexPage, IndexQuery } from '../../interface/store-indexes.js'
import { pageBytesMax, pagesOf } from '../database-env.js'
import { FirstRows, type Row } from './first-rows.js'
import { upperSentinel } from './index-key-format.js'
import type { IndexRange } from './index-query.js'
import { type CursorPosition, hashOfValues } from './query-cursor-format.js'
import { type Lister, type Markers, skippedRecords } from './skipped-records.js'

export const pageRecordsMax = 1000
/** Maximum number of `list` calls for one query page. After that, the page is returned even if it is not full. */
const listingsMax = 16
/** Limits on a group, all of whose records are read to find its first. */
const groupEntriesMax = 100_000
const groupBytesMax = 256 << 20

/**
 * Reads one page of a query (docs/internals/engine/indexes.md#queries). It sorts each group of entries whose truncated
 * values are equal by the whole values, and adds the matches among the records that the index has skipped.
 */
export class QueryRun {
  readonly #source: Lister
  readonly #range: IndexRange
  readonly #reverse: boolean
  readonly #limit: number
  readonly #position: CursorPosition | undefined
  readonly #readMarkers: () => Promise<Markers>

  constructor(source: Lister, range: IndexRange, query: IndexQuery, readMarkers: () => Promise<Markers>) {
    this.#source = source
    this.#range = range
    this.#reverse = query.reverse === true
    this.#limit = Math.min(query.limit ?? pageRecordsMax, pageRecordsMax)
    this.#position = query.cursor === undefined ? undefined : range.positionOf(query.cursor)
    this.#readMarkers = readMarkers
  }

  async run(): Promise<IndexPage> {
    const range = this.#range
    if (range.isEmpty || this.#limit === 0) return { entries: [] }
    const position = this.#position
    const after = position?.hash === undefined ? position?.rank : await this.#findRank(position)
    const first = new FirstRows(this.#limit, this.#reverse, after)
    const end = await this.#addIndexed(first)
    // The markers come last, because reading the entries may be what reveals a loss.
    const markers = await this.#readMarkers()
    if (range.shape.isExact && markers.counts.size > 0)
      for await (const record of skippedRecords(this.#source, range.shape, markers))
        first.addSorted(range.rowsOfSkipped(record, first))
    const { rows, next } = first.upTo(end)
    const entries = rows.map(({ record }) => record)
    if (next !== undefined) return { entries, cursor: range.cursorBetween(rows.at(-1)!.rank, next) }
    return end === undefined ? { entries } : { entries, cursor: range.cursorAt(end) }
  }

  /** Returns a rank just before a group, in the direction of the query. */
  #before(group: string): string {
    return this.#reverse ? group + upperSentinel : group
  }

  /** Adds the rows of the next entries, and returns the rank up to which they are complete, or `undefined` at the end. */
  async #addIndexed(first: FirstRows): Promise<string | undefined> {
    const range = this.#range
    const position = this.#position
    const start = position?.group === undefined ? position?.rank : this.#before(position.group)
    let after: Uint8Array | undefined = start === undefined ? undefined : range.keyOf(start)
    let [limit, bytes] = [this.#limit, 0]
    let open = { group: position?.group, entries: 0, bytes: 0 }
    for (let listings = 1; ; listings++) {
      const { gte, lt } = range
      const page = await this.#source.list({ gte, lt, after, reverse: this.#reverse, limit, withRecords: true })
      const bytesBefore = bytes
      for (const entry of page.entries) {
        bytes += entry.value.length
        first.addSorted(range.rowsOf(entry, page.isOfOneMoment === true, first))
      }
      after = page.last
      if (after === undefined) return undefined
      const last = range.rankOf(after)
      const group = range.groupOf(last)
      const end = group === undefined ? last : this.#before(group)
      const { rows, next } = first.upTo(end)
      const isEnough = listings >= listingsMax || (bytes >= pageBytesMax && (rows.length > 0 || group === undefined))
      if (next !== undefined || rows.length === this.#limit || (isEnough && first.isNew(end))) return end
      if (group === undefined || group !== open.group) open = { group, entries: 0, bytes: 0 }
      open.entries += page.entries.length
      open.bytes += bytes - bytesBefore
      if (open.entries > groupEntriesMax || open.bytes > groupBytesMax) throw this.#largeGroupError()
      limit = Math.min(pageRecordsMax, this.#limit - rows.length + (group === undefined ? 0 : 2 * open.entries))
    }
  }

  #largeGroupError(): CaskadeError {
    return new CaskadeError(
      'CASKADE_TOO_LARGE',
      `the query must sort more than ${groupEntriesMax} records or ${groupBytesMax >> 20} MiB whose values in the index ` +
        `${this.#range.shape.name} begin with the same 256 bytes: ask for one value with eq, or index a shorter field`,
    )
  }

  /**
   * Finds the rank of a cursor that has only the beginning of its values, through any record with the values of the
   * last row or of the next.
   * @throws `CASKADE_BAD_CURSOR` if none is left, and other values with this beginning may lie on either side of it.
   */
  async #findRank(position: CursorPosition): Promise<string> {
    const range = this.#range
    const { group, head, name } = position
    const before = (values: string): string => group + values + (this.#reverse ? '\u0100' : '')
    const start = before(head!)
    const from = new FirstRows(1, this.#reverse, start)
    let isHeadShared = false
    const rankIn = (rows: Iterable<Row>): string | undefined => {
      for (const row of Iterator.from(rows).take(groupEntriesMax)) {
        if (!row.rank.startsWith(group! + head!)) break
        const { values } = range.partsOf(row.rank)
        const hash = hashOfValues(values)
        if (hash === position.hash) return group + values + name
        if (hash === position.nextHash) return before(values)
        isHeadShared = true
      }
      return undefined
    }
    const [gte, lt] = [range.keyOf(group!), range.keyOf(group + upperSentinel)]
    for await (const { entries } of pagesOf(this.#source, { gte, lt, withRecords: true }))
      for (const entry of entries) {
        const rank = rankIn(range.rowsOf(entry, false, from))
        if (rank !== undefined) return rank
      }
    for await (const record of skippedRecords(this.#source, range.shape, await this.#readMarkers())) {
      const rank = rankIn(range.rowsOfSkipped(record, from))
      if (rank !== undefined) return rank
    }
    if (position.nextHash === hashOfValues('')) return group! + head! + (this.#reverse ? '' : '\u0100')
    if (!isHeadShared) return start
    throw new CaskadeError(
      'CASKADE_BAD_CURSOR',
      `the records on both sides of the cursor have changed, and other values in the index ${range.shape.name} begin ` +
        'with the same 2 KiB: start the query again, or index a shorter field',
    )
  }
}
