import { viewOf } from '../../bytes/bytes.js'
import { noBytes } from '../../bytes/copy-bytes.js'
import { RecordView } from '../../log/record.js'
import { readRecord, recordKeyEquals, recordSequence } from '../../log/segment-record.js'
import { primeObjectLayout } from '../../tools/object-layout.js'
import type { RecordCursor } from '../record-cursor.js'
import type { MemtableBytes } from './memtable-verifier.js'
import { SortedRun } from './sorted-run.js'

/** A cursor over the records of one sorted run of a memtable. */
export class RunCursor extends RecordView implements RecordCursor {
  valid = false
  readonly #segment: MemtableBytes
  readonly #sorted: SortedRun
  readonly #run: Uint32Array
  #position = 0

  constructor(sorted: SortedRun) {
    super()
    this.#segment = sorted.segment
    this.#sorted = sorted
    this.#run = sorted.offsets
  }

  get keyView(): DataView {
    return this.#segment.view
  }

  #moveTo(position: number): void {
    this.#position = position
    this.valid = position >= 0 && position < this.#run.length
    if (!this.valid) return
    this.#verify(position)
    readRecord(this.#segment, this.#run[position]!, this)
  }

  #verify(position: number): void {
    this.#segment.verifier?.verifyRecord(this.#run[position]!)
  }

  first(): void {
    this.#moveTo(0)
  }

  last(): void {
    this.#moveTo(this.#run.length - 1)
  }

  next(): void {
    this.#moveTo(this.#position + 1)
  }

  nextKey(): void {
    this.#moveTo(this.#lastVersion(1, Infinity) + 1)
  }

  previousVisible(sequenceMax: number): void {
    const visible = this.#lastVersion(-1, sequenceMax)
    this.#moveTo(visible < this.#position ? visible : this.#lastVersion(-1, Infinity) - 1)
  }

  /**
   * Searches the current key's versions in `direction`, and returns the position of the last one whose sequence is at
   * most `sequenceMax`. It uses galloping search, so n versions take 2 log n comparisons.
   */
  #lastVersion(direction: 1 | -1, sequenceMax: number): number {
    let last = this.#position
    let step = 1
    for (; this.#hasKeyAt(last + direction * step, sequenceMax); step *= 2) last += direction * step
    for (step >>= 1; step > 0; step >>= 1)
      if (this.#hasKeyAt(last + direction * step, sequenceMax)) last += direction * step
    return last
  }

  previous(): void {
    this.#moveTo(this.#position - 1)
  }

  repeatsKey(): boolean {
    return this.#hasKeyAt(this.#position - 1, Infinity)
  }

  #hasKeyAt(position: number, sequenceMax: number): boolean {
    const { keyBytes, keyStart, keyEnd } = this
    if (position < 0 || position >= this.#run.length) return false
    this.#verify(position)
    const offset = this.#run[position]!
    return (
      recordKeyEquals(this.#segment, offset, keyBytes, keyStart, keyEnd) &&
      recordSequence(this.#segment.view, offset) <= sequenceMax
    )
  }

  seek(source: Uint8Array, start: number, end: number): void {
    const position = this.#sorted.lowerBound(source, start, end)
    // If a corrupt key has misled the binary search, that key is adjacent to the result, so verify the preceding record
    // too.
    if (position > 0) this.#verify(position - 1)
    this.#moveTo(position)
  }
}

primeObjectLayout(() => new RunCursor(new SortedRun({ bytes: noBytes, view: viewOf(noBytes) }, new Uint32Array())))
