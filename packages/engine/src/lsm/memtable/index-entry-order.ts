import { recordSequence } from '../../log/segment-record.js'
import type { MemtableBytes } from './memtable-verifier.js'
import { RunCursor } from './run-cursor.js'
import { RunSet } from './run-set.js'
import type { SortedRun } from './sorted-run.js'

/**
 * Keeps a memtable's secondary index entries sorted. Index entries are only ever read in order, so they are sorted as
 * they are written. They are kept apart from the memtable's other records, so that an index query need not sort those.
 */
export class IndexEntryOrder {
  readonly sorted: RunSet
  /** Number of entries that are not yet in a sorted run. */
  unsorted = 0
  readonly #segment: MemtableBytes
  /** Log segment offsets of index entries, ascending. The last `unsorted` elements are not yet in a sorted run. */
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

  /** Removes the most recently added index entry, which must belong to the uncommitted atomic batch. */
  rollBack(): void {
    this.#offsets.pop()
    this.unsorted--
  }

  /**
   * Adds up to `count` more secondary index entries to the sorted runs. It stops at offset `end`, or at the first entry
   * newer than `sequenceMax`. Returns whether it has reached that point. See `MemtableOrder.sort`.
   */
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

  /**
   * Returns one cursor per sorted run of secondary index entries. The cursors are reused across calls, so the caller
   * must be done with them before the next call.
   */
  cachedCursors(): readonly RunCursor[] {
    this.sorted.recordSearch()
    const { runs } = this.sorted
    if (this.#cached?.runs !== runs) this.#cached = { runs, cursors: runs.map((run) => new RunCursor(run)) }
    return this.#cached.cursors
  }
}
