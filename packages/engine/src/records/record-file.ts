import { framesStart, sequenceHighAt, sequenceLowAt } from '../log/segment-format.js'
import { SegmentReader } from '../log/segment-reader.js'

/** Log positions per segment. A position addresses 4 bytes, and a segment is smaller than 2 GiB. */
const positionsPerSegment = 2 ** 29

export const firstPosition = (segment: number) => segment * positionsPerSegment

/** Exclusive upper limit on segment numbers, which keeps log positions within the safe integers. */
export const segmentNumberEnd = 2 ** 24

/**
 * A record log segment that is open for reading. It maps between file offsets and log positions, which the public API
 * calls "places".
 *
 * Positions normally derive from the segment number. The exception is a segment whose first commit was moved here
 * because it outgrew the previous segment. That commit keeps its original position and later records follow on from it,
 * so positions still increase across the two segments.
 */
export class RecordFile extends SegmentReader {
  /** Offsets of the records that have just been verified. A microtask clears the set. */
  readonly verifiedInTurn = new Set<number>()
  /** The disk space that was allocated when this process last wrote to the segment, or 0 if it never did. */
  allocatedBytes = 0
  /** Log position that corresponds to file offset 0. */
  #base = firstPosition(this.number)

  positionOf(offset: number): number {
    return this.#base + offset / 4
  }

  offsetOf(position: number): number {
    return (position - this.#base) * 4
  }

  /** Lower bound on the positions of this segment's records. */
  get start(): number {
    return this.positionOf(framesStart)
  }

  /**
   * Shifts the segment's log positions so that its first commit starts at `position`. A commit that is moved here
   * because it outgrew the previous segment thus keeps its position.
   */
  startAt(position: number): void {
    this.#base = position - framesStart / 4
  }

  /**
   * Determines the log position of file offset 0 (`#base`) from the record at `offset`. Every record stores its own log
   * position in its sequence field.
   */
  locate(offset: number): void {
    const at = this.load(offset)
    const high = this.view.getUint32(at + sequenceHighAt, true)
    this.#base = high * 2 ** 32 + this.view.getUint32(at + sequenceLowAt, true) - offset / 4
  }
}
