import { align8, frameEnd, frameHeaderBytes, framesStart, keyLengthAt, recordHeaderBytes } from './segment-format.js'
import type { FrameWalk } from './segment-frames.js'
import { recordEnd, type SegmentBytes } from './segment-record.js'

export interface SalvagedFrame {
  start: number
  end: number
}

/**
 * Yields every valid frame of a segment except the seal, resuming after corruption by trying each aligned offset. It
 * computes checksums only for plausible frame headers, so it is barely slower than a normal walk.
 */
export function* salvageFrames(segment: SegmentBytes, salt: number): Generator<SalvagedFrame> {
  const limit = segment.bytes.length
  let frame = findFrame(segment, salt, framesStart, limit, 1)
  for (; frame !== undefined; frame = findFrame(segment, salt, align8(frame.end), limit, 1)) yield frame
}

/** Returns the first valid frame that starts in `[from, limit)`. */
function findFrame(
  segment: SegmentBytes,
  salt: number,
  from: number,
  limit: number,
  keyLengthMin: number,
): SalvagedFrame | undefined {
  const { bytes, view } = segment
  const last = Math.min(limit - 1, bytes.length - frameHeaderBytes - recordHeaderBytes)
  for (let start = from; start <= last; start += 8) {
    const end = looksLikeFrame(segment, start, keyLengthMin) ? frameEnd(view, bytes, salt, start) : 0
    if (end !== 0) return { start, end }
  }
  return undefined
}

function looksLikeFrame({ bytes, view }: SegmentBytes, start: number, keyLengthMin: number): boolean {
  const end = start + frameHeaderBytes + view.getUint32(start + 4, true)
  const record = start + frameHeaderBytes
  if (end > bytes.length || view.getUint32(start + 8, true) === 0) return false
  return view.getUint16(record + keyLengthAt, true) >= keyLengthMin && recordEnd(view, record) <= end
}

/**
 * Returns the offset of the first valid frame in `[start, limit)`, or `limit` if there is none. It accepts the keyless
 * records of a record log.
 */
export const nextFrame = (segment: SegmentBytes, salt: number, start: number, limit: number): number =>
  findFrame(segment, salt, start, limit, 0)?.start ?? limit

/**
 * Finds the end of a segment like `walkFrames`, but skips corrupt frames (write batches) before `syncedEnd`, the
 * fsynced offset.
 */
export function walkReadable(segment: SegmentBytes, salt: number, syncedEnd: number): FrameWalk {
  const { bytes, view } = segment
  let frames = 0
  for (let position = framesStart; ; frames++) {
    const end = frameEnd(view, bytes, salt, position)
    // It is unknown here whether the segment had an end marker (seal). Report it as sealed, because replay drops all
    // segments after an unsealed one.
    if (end === 0 && position >= syncedEnd) return { end: position, sealed: true, frames }
    position = end === 0 ? nextFrame(segment, salt, position + 8, syncedEnd) : align8(end)
  }
}
