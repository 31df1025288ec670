import { SegmentChain } from '../log/segment-chain.js'
import { recordHeaderBytes, segmentBytesMax, segmentCapacityFor, valueLengthAt } from '../log/segment-format.js'
import type { RecordSegment } from './record-segment.js'

/** The record log's active segment, and the sealed segments that the manifest does not yet list as synced. */
export class RecordChain extends SegmentChain<RecordSegment> {
  /**
   * Ensures free space for `bytes` more bytes. A commit is one checksummed frame, which must lie in one segment to be
   * atomic. Uncommitted records that outgrow their segment are therefore moved to a new one, and keep their log
   * positions.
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
      throw new RangeError(`a commit must be smaller than ${segmentBytesMax / 2} bytes: commit more often`)
    const next = this.host.create(capacity)
    const records = old.openRecords()
    old.abortFrame()
    try {
      // The segment's end marker overwrites only the header of the uncommitted frame, so that frame's records can still
      // be copied below.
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
