import { CorruptionError } from '../errors.js'
import { align8, frameEnd, frameHeaderBytes, framesStart, recordHeaderBytes } from './segment-format.js'
import { recordEnd, recordSequence, type SegmentBytes } from './segment-record.js'

/** The result of a walk over a segment's frames. */
export interface FrameWalk {
  /** Where the next frame would start. */
  end: number
  /** A seal closes the segment: nothing is missing at its end. */
  sealed: boolean
  frames: number
}

/**
 * Visits the records of all valid frames in order, from page 1 to the first invalid frame, or to `limit`. Throws if
 * the records of a valid frame do not fill it exactly: that is damage which the checksum missed.
 */
export function walkFrames(
  segment: SegmentBytes,
  salt: number,
  file: string,
  limit: number,
  onRecord: (offset: number) => void,
): FrameWalk {
  const { bytes, view } = segment
  let position = framesStart
  let frames = 0
  while (position < limit) {
    const end = frameEnd(view, bytes, salt, position)
    if (end === 0) break
    if (end === position + frameHeaderBytes) return { end: align8(end), sealed: true, frames }
    for (let record = position + frameHeaderBytes; record < end; ) {
      const next = record + recordHeaderBytes <= end ? recordEnd(view, record) : Infinity
      if (next > end) throw new CorruptionError(file, record, 'a record reaches beyond its frame')
      onRecord(record)
      record = next
    }
    frames++
    position = align8(end)
  }
  return { end: position, sealed: false, frames }
}

/**
 * Where the first frame begins that has a write after `sequenceMax`; `limit` if there is none. Verifies only that
 * frame: behind the end of the log it may find an old one, which no walk reaches.
 */
export function endOfSequence({ bytes, view }: SegmentBytes, salt: number, limit: number, sequenceMax: number): number {
  for (let position = framesStart; position + frameHeaderBytes + recordHeaderBytes <= limit; ) {
    const end = position + frameHeaderBytes + view.getUint32(position + 4, true)
    if (end === position + frameHeaderBytes || end > limit) break
    // The sequences of a frame are consecutive.
    const last = recordSequence(view, position + frameHeaderBytes) + view.getUint32(position + 8, true) - 1
    if (last > sequenceMax && frameEnd(view, bytes, salt, position) !== 0) return position
    position = align8(end)
  }
  return limit
}

/**
 * Verifies only the frames with the records at `offsets` (ascending): overwritten records may be damaged. The frames
 * end at `limit`. Returns the number of records in all frames.
 */
export function checkFramesOf(
  segment: SegmentBytes,
  salt: number,
  file: string,
  limit: number,
  offsets: Uint32Array,
): number {
  const { bytes, view } = segment
  let records = 0
  let next = 0
  for (let position = framesStart; position < limit; ) {
    const end = position + frameHeaderBytes + view.getUint32(position + 4, true)
    if (end > limit || (next < offsets.length && offsets[next]! < end && frameEnd(view, bytes, salt, position) === 0))
      throw new CorruptionError(file, position, 'a frame that was written is no longer valid')
    while (next < offsets.length && offsets[next]! < end) next++
    records += view.getUint32(position + 8, true)
    position = align8(end)
  }
  if (next < offsets.length) throw new CorruptionError(file, offsets[next]!, 'a record that was written is in no frame')
  return records
}
