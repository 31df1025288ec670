import { align8, frameEnd, frameHeaderBytes, framesStart, keyLengthAt, recordHeaderBytes } from './segment-format.js'
import type { FrameWalk } from './segment-frames.js'
import { recordEnd, type SegmentBytes } from './segment-record.js'

export interface SalvagedFrame {
  start: number
  end: number
}

/**
 * Yields every valid frame (write batch) of a log segment, but not the segment's end marker. After a corrupt frame, it
 * tries each aligned offset to find the next valid one. It computes checksums only for plausible frame headers, so it
 * is barely slower than reading an intact segment.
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
 * Finds the end of a log segment's data. Corrupt frames (write batches) before `syncedEnd`, the fsynced offset, are
 * skipped. The first invalid frame at or after that offset marks the end.
 */
export function walkReadable(segment: SegmentBytes, salt: number, syncedEnd: number): FrameWalk {
  const { bytes, view } = segment
  let frames = 0
  for (let position = framesStart; ; frames++) {
    const end = frameEnd(view, bytes, salt, position)
    // This function cannot tell whether the segment was completely written. It reports the segment as complete
    // (`sealed`), because replay would otherwise drop all later segments.
    if (end === 0 && position >= syncedEnd) return { end: position, sealed: true, frames }
    position = end === 0 ? nextFrame(segment, salt, position + 8, syncedEnd) : align8(end)
  }
}
