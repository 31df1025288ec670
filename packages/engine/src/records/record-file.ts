import { framesStart, sequenceHighAt, sequenceLowAt } from '../log/segment-format.js'
import { SegmentReader } from '../log/segment-reader.js'

/** Places are 4 bytes apart, and a segment has less than 2 GiB. */
const placesPerSegment = 2 ** 29

export const firstPlace = (segment: number) => segment * placesPerSegment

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
  #base = firstPlace(this.number)

  placeOf(offset: number): number {
    return this.#base + offset / 4
  }

  offsetOf(place: number): number {
    return (place - this.#base) * 4
  }

  /** No record lies before it. */
  get start(): number {
    return this.placeOf(framesStart)
  }

  /** The first frame has moved here from `place`. */
  startAt(place: number): void {
    this.#base = place - framesStart / 4
  }

  /** Finds out where the places begin. Each record has its own as sequence; `offset` is that of any record. */
  locate(offset: number): void {
    const position = this.load(offset)
    const high = this.view.getUint32(position + sequenceHighAt, true)
    this.#base = high * 2 ** 32 + this.view.getUint32(position + sequenceLowAt, true) - offset / 4
  }
}
