import { recordSequence } from '../../log/segment-record.js'
import type { MemtableBytes } from './memtable-verifier.js'
import { RunCursor } from './run-cursor.js'
import { RunSet } from './run-set.js'
import type { SortedRun } from './sorted-run.js'

/**
 * The sorted order of the entries of indexes in a memtable. They are only written to be read in order. So the writer sorts them
 * as they come, apart from the other records, which a query does not need in order.
 */
export class IndexEntryOrder {
  readonly sorted: RunSet
  /** The number of entries that are in no run yet. */
  unsorted = 0
  readonly #segment: MemtableBytes
  /** Ascending. It ends with the unsorted entries. */
  #offsets: number[] = []
  #cached: { readonly runs: readonly SortedRun[]; readonly cursors: readonly RunCursor[] } | undefined

  constructor(segment: MemtableBytes) {
    this.#segment = segment
    this.sorted = new RunSet(segment)
  }

  add(offset: number): void {
    this.#offsets.push(offset)
    this.unsorted++
  }

  /** Removes the newest entry, which is in the open frame. */
  rollBack(): void {
    this.#offsets.pop()
    this.unsorted--
  }

  /** As `MemtableOrder.sort`. */
  sort(end: number, sequenceMax: number, count: number): boolean {
    const { view, verifier } = this.#segment
    const offsets = this.#offsets
    const fresh: number[] = []
    for (let at = offsets.length - this.unsorted; at < offsets.length && fresh.length < count; at++) {
      const offset = offsets[at]!
      if (offset >= end) break
      verifier?.verifyRecord(offset)
      if (recordSequence(view, offset) > sequenceMax) break
      fresh.push(offset)
    }
    this.unsorted -= fresh.length
    if (offsets.length > 2 * this.unsorted) this.#offsets = offsets.slice(offsets.length - this.unsorted)
    this.sorted.add(fresh)
    return fresh.length < count
  }

  /** Cursors over the sorted entries, for a read that ends before the next one begins. */
  cachedCursors(): readonly RunCursor[] {
    this.sorted.recordSearch()
    const { runs } = this.sorted
    if (this.#cached?.runs !== runs) this.#cached = { runs, cursors: runs.map((run) => new RunCursor(run)) }
    return this.#cached.cursors
  }
}
