import type { Entry } from '../../interface/store.js'
import { pageBytesMax } from '../database-env.js'

/** One result of a query. Results sort by `rank`: see `IndexRange.rowsOf`. */
export interface Row {
  readonly rank: string
  readonly record: Entry
}

/** Collects the rows of one page, which arrive in any order. It keeps only the first, so its memory is bounded. */
export class FirstRows {
  readonly limit: number
  readonly reverse: boolean
  /** The rank at which the previous page has ended. */
  readonly after: string | undefined
  #rows: Row[] = []
  #bytes = 0
  /** The rank of the first row that did not fit into the page. */
  #droppedFrom: string | undefined

  constructor(limit: number, reverse: boolean, after: string | undefined) {
    this.limit = limit
    this.reverse = reverse
    this.after = after
  }

  precedes(a: string, b: string): boolean {
    return this.reverse ? a > b : a < b
  }

  isNew(rank: string): boolean {
    return this.after === undefined || this.precedes(this.after, rank)
  }

  /** Adds rows that are in the order of the query, until one is too late for this page. */
  addSorted(rows: Iterable<Row>): void {
    for (const row of rows) {
      if (this.#droppedFrom !== undefined && !this.precedes(row.rank, this.#droppedFrom)) return
      if (!this.isNew(row.rank)) continue
      this.#bytes += row.record.value.length
      if (this.#rows.push(row) > 2 * this.limit || this.#bytes > 4 * pageBytesMax) this.#prune()
    }
  }

  /** Returns the page's rows up to the rank `end`, and the rank of the first row up to it that did not fit. */
  upTo(end: string | undefined): { rows: Row[]; next: string | undefined } {
    this.#prune()
    const isWithin = (rank: string): boolean => end === undefined || !this.precedes(end, rank)
    return {
      rows: this.#rows.filter(({ rank }) => isWithin(rank)),
      next: this.#droppedFrom !== undefined && isWithin(this.#droppedFrom) ? this.#droppedFrom : undefined,
    }
  }

  #prune(): void {
    const kept: Row[] = []
    this.#bytes = 0
    for (const row of this.#rows.sort((a, b) => (a.rank === b.rank ? 0 : this.precedes(a.rank, b.rank) ? -1 : 1))) {
      if (row.rank === kept.at(-1)?.rank) continue
      if (kept.length === this.limit || this.#bytes >= pageBytesMax) {
        this.#droppedFrom = row.rank
        break
      }
      kept.push(row)
      this.#bytes += row.record.value.length
    }
    this.#rows = kept
  }
}
