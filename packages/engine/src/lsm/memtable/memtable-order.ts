import { hiddenSpace } from '../../hidden-key-format.js'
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
   * Offset of the first record that is not yet sorted. Once the offset reaches `#frameEnd`, the end of the current log
   * frame (checksummed write or batch), sorting continues with the next frame's first record.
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
      // If an earlier call verified this record's frame (write batch), the bytes may have been corrupted since, so
      // verify the record again.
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
