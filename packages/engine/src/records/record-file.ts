import { framesStart, sequenceHighAt, sequenceLowAt } from '../log/segment-format.js'
import { SegmentReader } from '../log/segment-reader.js'

/** Places are 4 bytes apart, and a segment has less than 2 GiB. */
const positionsPerSegment = 2 ** 29

export const firstPosition = (segment: number) => segment * positionsPerSegment

/** Numbers of segments are smaller. So places are safe integers. */
export const segmentNumberEnd = 2 ** 24

/**
 * A segment of a record log, open for reading. Its places follow from its number. If its first frame has moved there
 * from the segment before it, they follow from those that the records had: then they are lower, but still above all
 * others of that segment.
 */
export class RecordFile extends SegmentReader {
  /** Offsets of the records that were verified in this turn of the event loop. */
  readonly verifiedInTurn = new Set<number>()
  /** The place of offset 0. */
  #base = firstPosition(this.number)

  positionOf(offset: number): number {
    return this.#base + offset / 4
  }

  offsetOf(position: number): number {
    return (position - this.#base) * 4
  }

  /** No record lies before it. */
  get start(): number {
    return this.positionOf(framesStart)
  }

  /** The first frame has moved here from `position`. */
  startAt(position: number): void {
    this.#base = position - framesStart / 4
  }

  /** Finds out where the places begin. Each record has its own as sequence; `offset` is that of any record. */
  locate(offset: number): void {
    const at = this.load(offset)
    const high = this.view.getUint32(at + sequenceHighAt, true)
    this.#base = high * 2 ** 32 + this.view.getUint32(at + sequenceLowAt, true) - offset / 4
  }
}
