import { keptCopy } from '../bytes/copy-bytes.js'
import { CorruptionError } from '../errors/errors.js'
import { entryOf } from '../interface/entry.js'
import type { Change } from '../interface/store.js'
import { kindDelete, kindDeleteRange, RecordView } from './record.js'
import { align8, frameEnd, frameHeaderBytes } from './segment-format.js'
import { readRecord, recordEnd, recordSequence, type SegmentBytes } from './segment-record.js'

/** A segment to read changes from. */
export interface ChangeSegment extends SegmentBytes {
  readonly salt: number
  readonly path: string
}

/** The start offset of a frame (one checksummed write or atomic batch) in a log segment. */
export interface FramePosition {
  offset: number
}

/**
 * Yields the writes after `since`, reading from the frame at `position` up to `end()`, which may grow during the
 * iteration. Each frame's checksum is verified before its writes are yielded. `position` advances past each completed
 * frame.
 */
export function* segmentChanges(
  segment: ChangeSegment,
  position: FramePosition,
  end: () => number,
  since: number,
): Generator<Change, undefined> {
  const { bytes, view, salt, path } = segment
  while (position.offset < end()) {
    const frame = position.offset
    const records = frame + frameHeaderBytes
    const stop = records + view.getUint32(frame + 4, true)
    const count = view.getUint32(frame + 8, true)
    // A frame's sequence numbers are consecutive, so the first one and the count give the last.
    if (count > 0 && recordSequence(view, records) + count - 1 > since) {
      if (frameEnd(view, bytes, salt, frame) !== stop)
        throw new CorruptionError(path, frame, 'a frame does not match its checksum')
      for (let offset = records; offset < stop;) {
        const next = recordEnd(view, offset)
        if (recordSequence(view, offset) > since) yield changeAt(segment, offset, next >= stop)
        offset = next
      }
    }
    position.offset = align8(stop)
  }
}

function changeAt(segment: SegmentBytes, offset: number, batchEnd: boolean): Change {
  const record = new RecordView()
  readRecord(segment, offset, record)
  const { keyBytes, keyStart, keyEnd, valueStart, valueEnd, kind, sequence } = record
  const key = keptCopy(keyBytes, keyStart, keyEnd)
  const value = keptCopy(keyBytes, valueStart, valueEnd)
  if (kind === kindDelete) return { type: 'delete', sequence, key, batchEnd }
  if (kind === kindDeleteRange)
    return {
      type: 'deleteRange',
      sequence,
      range: value.length === 0 ? { gte: key } : { gte: key, lt: value },
      batchEnd,
    }
  return { type: 'put', ...entryOf(record, key, value), batchEnd }
}
