import { compareSlices } from '../../bytes/bytes.js'
import { type RecordCursor, seekBefore } from '../record-cursor.js'
import type { ScanLoads } from '../scan-loads.js'

/**
 * A merging iterator over sorted runs, used by scans and by JavaScript compactions. It moves in one direction: forward
 * (ascending keys, newest version first) or the exact reverse. The runs are kept in a binary heap, so a step costs
 * O(log runs), or two comparisons if the next record is from the same run.
 */
export class MergeCursor<Cursor extends RecordCursor = RecordCursor> {
  readonly #sources: readonly Cursor[]
  readonly #sign: 1 | -1
  /** Heap of the sources that are not exhausted. The root holds the current record. */
  readonly #heap: Cursor[] = []

  constructor(sources: readonly Cursor[], direction: 'forward' | 'reverse') {
    this.#sources = sources
    this.#sign = direction === 'forward' ? 1 : -1
  }

  /** The cursor at the current record, which is valid until `next`, or `undefined` at the end. */
  get current(): Cursor | undefined {
    return this.#heap[0]
  }

  /** Whether all remaining records come from a single run. */
  get isSingle(): boolean {
    return this.#heap.length === 1
  }

  /**
   * Seeks to the first record >= `bound`, or in reverse to the last record < `bound`. Without a bound, seeks to the
   * very first or last record.
   */
  start(bound: Uint8Array | undefined): void {
    this.#heap.length = 0
    for (const source of this.#sources) {
      if (this.#sign === 1) {
        if (bound === undefined) source.first()
        else source.seek(bound, 0, bound.length)
      } else if (bound === undefined) source.last()
      else seekBefore(source, bound)
      if (source.valid) this.#heap.push(source)
    }
    for (let i = (this.#heap.length >>> 1) - 1; i >= 0; i--) this.#siftDown(i)
  }

  /** Starts loading the blocks that `start` needs for this bound, which must be called next. */
  loadStart(bound: Uint8Array | undefined, loads: ScanLoads): void {
    for (const source of this.#sources) source.loadSeek?.(bound, loads)
  }

  /**
   * Advances to the next record. `skipsVersions`, which is for forward merges only, allows skipping older versions of
   * the current key.
   */
  next(skipsVersions = false): void {
    const top = this.#heap[0]!
    if (skipsVersions && top.nextKey !== undefined) top.nextKey()
    else if (this.#sign === 1) top.next()
    else top.previous()
    this.#fixHeap(top)
  }

  /**
   * Moves a reverse merge to its next record. It may skip versions of the current key that a read at `sequenceMax` does
   * not need, but never the newest version that such a read can see.
   */
  nextVisible(sequenceMax: number): void {
    const top = this.#heap[0]!
    if (top.previousVisible === undefined) top.previous()
    else top.previousVisible(sequenceMax)
    this.#fixHeap(top)
  }

  #fixHeap(top: RecordCursor): void {
    if (!top.valid) {
      const last = this.#heap.pop()!
      if (this.#heap.length === 0) return
      this.#heap[0] = last
    }
    if (this.#heap.length > 1) this.#siftDown(0)
  }

  #isBefore(a: RecordCursor, b: RecordCursor): boolean {
    const order = compareSlices(a.keyBytes, a.keyStart, a.keyEnd, b.keyBytes, b.keyStart, b.keyEnd)
    return (order !== 0 ? order : b.sequence - a.sequence) * this.#sign < 0
  }

  #siftDown(from: number): void {
    const heap = this.#heap
    const moving = heap[from]!
    let i = from
    for (;;) {
      let child = 2 * i + 1
      if (child >= heap.length) break
      if (child + 1 < heap.length && this.#isBefore(heap[child + 1]!, heap[child]!)) child++
      if (!this.#isBefore(heap[child]!, moving)) break
      heap[i] = heap[child]!
      i = child
    }
    heap[i] = moving
  }
}
