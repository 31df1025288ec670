import { hiddenSpace } from '../../keys/hidden-key-format.js'
import { align8, frameHeaderBytes, framesStart } from '../../log/segment-format.js'
import { isRangeRecord, recordEnd, recordSequence, recordSpace } from '../../log/segment-record.js'
import type { MemtableBytes } from './memtable-verifier.js'
import { RunSet } from './run-set.js'

/**
 * Sorts a memtable's records lazily, so that puts pay nothing for ordering until a scan needs it. Secondary index
 * entries are sorted separately, by `IndexEntryOrder`.
 */
export class MemtableOrder {
  readonly sorted: RunSet
  readonly #segment: MemtableBytes
  /**
   * Offset of the first record that is not yet sorted. `#frameEnd` is the end of the log frame (write batch) that is
   * being sorted. If the two are equal, sorting continues with the first record of the next frame.
   */
  #next = framesStart
  #frameEnd = framesStart

  constructor(segment: MemtableBytes) {
    this.#segment = segment
    this.sorted = new RunSet(segment)
  }

  /**
   * Adds up to `count` more records to the sorted runs. It stops at offset `end`, which must lie between two write
   * batches, or at the first record newer than `sequenceMax`. Returns whether it has reached that point.
   */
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
      // A frame (write batch) is verified when sorting enters it. If that happened in an earlier call, the record may
      // have been corrupted since, so verify it again.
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
