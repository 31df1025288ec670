import { SegmentChain } from '../log/segment-chain.js'
import { recordHeaderBytes, segmentBytesMax, segmentCapacityFor, valueLengthAt } from '../log/segment-format.js'
import type { RecordSegment } from './record-segment.js'

/** The segments that a record log writes. */
export class RecordChain extends SegmentChain<RecordSegment> {
  /**
   * A frame lies in one segment, so that a commit is atomic. When it outgrows its own, it moves to a new one. Its
   * records keep their places.
   */
  override makeRoom(bytes: number): void {
    const old = this.active
    const { openFrameStart, end } = old
    if (openFrameStart === 0) {
      super.makeRoom(bytes)
      return
    }
    const capacity = segmentCapacityFor(2 * (end - openFrameStart + bytes))
    if (capacity > segmentBytesMax)
      throw new RangeError(`a commit takes less than ${segmentBytesMax / 2} bytes: commit more often`)
    const next = this.host.create(capacity)
    const records = old.openRecords()
    old.abortFrame()
    try {
      // It overwrites only the frame's header: the records behind it can still be read.
      old.seal()
    } catch (error) {
      old.openFrame()
      old.truncateFrame(end, records.length)
      this.host.discard(next)
      throw error
    }
    next.reader.startAt(old.reader.positionOf(openFrameStart))
    for (const offset of records) {
      const start = offset + recordHeaderBytes
      next.add(old.bytes, start, start + old.view.getUint32(offset + valueLengthAt, true))
    }
    this.activate(next)
    this.host.onSealed()
  }
}
