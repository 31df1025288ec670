import { hiddenSpace } from '../../hidden-key-format.js'
import { align8, frameHeaderBytes, framesStart } from '../../log/segment-format.js'
import { isRangeRecord, recordEnd, recordSequence, recordSpace } from '../../log/segment-record.js'
import type { MemtableBytes } from './memtable-verifier.js'
import { RunSet } from './run-set.js'

/**
 * The sorted order of a memtable, made only when somebody needs it. So puts cost nothing. The entries of indexes are not in it:
 * see `IndexEntryOrder`.
 */
export class MemtableOrder {
  readonly sorted: RunSet
  readonly #segment: MemtableBytes
  /** The first record that is in no run, if it lies before `#frameEnd`. Otherwise the next frame has that record. */
  #next = framesStart
  #frameEnd = framesStart

  constructor(segment: MemtableBytes) {
    this.#segment = segment
    this.sorted = new RunSet(segment)
  }

  /** Takes at most `count` more records up to `sequenceMax` before `end`, the end of a frame. Returns whether these were all. */
  sort(end: number, sequenceMax: number, count: number): boolean {
    const segment = this.#segment
    const { view, verifier } = segment
    const fresh: number[] = []
    let record = this.#next
    let frameEnd = this.#frameEnd
    let scanned = 0
    while (scanned < count) {
      if (record >= frameEnd) {
        const frame = align8(frameEnd)
        if (frame >= end) break
        verifier?.verifyFrame(frame)
        record = frame + frameHeaderBytes
        frameEnd = record + view.getUint32(frame + 4, true)
        continue
      }
      // An earlier call has verified this frame, and it may have changed since.
      if (frameEnd === this.#frameEnd) verifier?.verifyRecord(record)
      if (recordSequence(view, record) > sequenceMax) break
      if (!isRangeRecord(view, record) && recordSpace(segment, record) !== hiddenSpace.index) fresh.push(record)
      scanned++
      record = recordEnd(view, record)
    }
    this.#next = record
    this.#frameEnd = frameEnd
    this.sorted.add(fresh)
    return scanned < count
  }
}
