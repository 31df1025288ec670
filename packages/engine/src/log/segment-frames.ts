import { CorruptionError } from '../errors/errors.js'
import { type Kernel, withKernel } from '../kernel/kernel.js'
import { yieldCpuAt } from '../tools/cpu-yield.js'
import { FrameWindows } from './frame-windows.js'
import { align8, frameEnd, frameHeaderBytes, framesStart, recordHeaderBytes } from './segment-format.js'
import { recordEnd, recordSequence, type SegmentBytes } from './segment-record.js'

/** The result of reading a log segment's frames (checksummed write batches) from start to end. */
export interface FrameWalk {
  /** Where the next frame would start. */
  end: number
  /** Whether the segment ends with its end marker (seal), which proves that no writes are missing from its tail. */
  sealed: boolean
  frames: number
}

/**
 * The first this many bytes of a log segment are verified in JavaScript, and the rest in WebAssembly. For a shorter
 * segment, starting the WebAssembly module would take longer than verifying it in JavaScript.
 */
const kernelBytesMin = 32 << 10

/**
 * Calls `onRecord` for each record of a log segment, in order. It stops at the first invalid frame (write batch), at
 * the segment's end marker, or at `limit`. Throws `CorruptionError` if a record extends beyond its frame despite a
 * valid checksum.
 *
 * Records that are verified in WebAssembly go to `onHashed` instead, many at a time, as pairs of offset and key hash.
 */
export function walkFrames(
  segment: SegmentBytes,
  salt: number,
  file: string,
  limit: number,
  onRecord: (offset: number) => void,
  onHashed = (records: Uint32Array): void => {
    for (let i = 0; i < records.length; i += 2) {
      yieldCpuAt(i + 1)
      onRecord(records[i]!)
    }
  },
): FrameWalk {
  const { bytes, view } = segment
  const walk: FrameWalk = { end: framesStart, sealed: false, frames: 0 }
  /** Walks frame by frame in JavaScript up to `until`. Returns whether more frames may follow. */
  const walkTo = (until: number): boolean => {
    while (walk.end < Math.min(until, limit) && !walk.sealed) {
      yieldCpuAt(walk.frames)
      const end = frameEnd(view, bytes, salt, walk.end)
      if (end === 0) return false
      for (let record = walk.end + frameHeaderBytes; record < end;) {
        const next = record + recordHeaderBytes <= end ? recordEnd(view, record) : Infinity
        if (next > end || next <= record) throw new CorruptionError(file, record, 'a record extends beyond its frame')
        onRecord(record)
        record = next
      }
      if (end === walk.end + frameHeaderBytes) walk.sealed = true
      else walk.frames++
      walk.end = align8(end)
    }
    return walk.end < limit && !walk.sealed
  }
  const walkWindows = (kernel: Kernel): FrameWalk => {
    for (const windows = new FrameWindows(kernel, segment, salt, limit); ;) {
      const records = windows.records(walk.end)
      if (records !== undefined) {
        onHashed(records)
        walk.end = windows.end
        walk.frames += windows.frames
      } else if (!walkTo(windows.end + 1)) return walk
    }
  }
  if (walkTo(kernelBytesMin) && withKernel(walkWindows) === undefined) walkTo(limit)
  return walk
}

/**
 * Returns the offset of the first frame (write batch) with a write after `sequenceMax`, or `limit` if there is none.
 * The frames before it are not verified, so the result may lie in stale data beyond the log's valid end. That is
 * harmless, because replay stops at the valid end.
 */
export function endOfSequence({ bytes, view }: SegmentBytes, salt: number, limit: number, sequenceMax: number): number {
  for (let position = framesStart; position + frameHeaderBytes + recordHeaderBytes <= limit;) {
    const end = position + frameHeaderBytes + view.getUint32(position + 4, true)
    if (end === position + frameHeaderBytes || end > limit) break
    // A frame's sequence numbers are consecutive, so the first one and the count give the last.
    const last = recordSequence(view, position + frameHeaderBytes) + view.getUint32(position + 8, true) - 1
    if (last > sequenceMax && frameEnd(view, bytes, salt, position) !== 0) return position
    position = align8(end)
  }
  return limit
}

/**
 * Verifies only the frames (write batches) that contain the records at `offsets`, which must be ascending. Corruption
 * in other frames, such as those with only overwritten records, is tolerated. `limit` is the end of the segment's last
 * frame. Returns the total number of records in all frames.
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
  for (let position = framesStart; position < limit;) {
    const end = position + frameHeaderBytes + view.getUint32(position + 4, true)
    if (end > limit || (next < offsets.length && offsets[next]! < end && frameEnd(view, bytes, salt, position) === 0))
      throw new CorruptionError(file, position, 'a frame is corrupt, although it was valid when it was written')
    while (next < offsets.length && offsets[next]! < end) next++
    records += view.getUint32(position + 8, true)
    position = align8(end)
  }
  if (next < offsets.length)
    throw new CorruptionError(file, offsets[next]!, 'a record lies outside of all valid frames')
  return records
}
