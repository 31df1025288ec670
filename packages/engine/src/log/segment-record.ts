import { compareSlices } from '../bytes/bytes.js'
import type { ReadFile } from '../io/storage.js'
import { pageBytes } from '../io/unreadable.js'
import { spaceOf } from '../keys/hidden-key-format.js'
import { requireResident } from '../store-parts/disk-miss.js'
import { kindDelete, kindDeleteRange, kindPut, type RecordFields } from './record.js'
import {
  flagDelete,
  flagExpires,
  flagRange,
  flagStamp,
  flagsAt,
  keyLengthAt,
  recordBytes,
  recordHeaderBytes,
  sequenceHighAt,
  sequenceLowAt,
  stampHighAt,
  timeBytes,
  valueLengthAt,
} from './segment-format.js'

/** The bytes of a segment, and a view of them. */
export interface SegmentBytes {
  readonly bytes: Uint8Array
  readonly view: DataView
}

export function recordKeyStart(view: DataView, offset: number): number {
  return offset + recordHeaderBytes + timeBytes(view.getUint8(offset + flagsAt))
}

/**
 * Returns the key space of the record's key: the number of its Redis database or kind of internal record, or 0 for an
 * ordinary key. See `spaceOf`.
 */
export function recordSpace({ bytes, view }: SegmentBytes, offset: number): number {
  const start = recordKeyStart(view, offset)
  return spaceOf(bytes, start, start + view.getUint16(offset + keyLengthAt, true))
}

export const isRangeRecord = (view: DataView, offset: number) => (view.getUint8(offset + flagsAt) & flagRange) !== 0

export const isTombstone = (view: DataView, offset: number) => (view.getUint8(offset + flagsAt) & flagDelete) !== 0

export function recordSequence(view: DataView, offset: number): number {
  return view.getUint16(offset + sequenceHighAt, true) * 0x1_0000_0000 + view.getUint32(offset + sequenceLowAt, true)
}

export function recordEnd(view: DataView, offset: number): number {
  return (
    offset +
    recordBytes(
      view.getUint16(offset + keyLengthAt, true),
      view.getUint32(offset + valueLengthAt, true),
      view.getUint8(offset + flagsAt),
    )
  )
}

/** Throws a `DiskMiss` if the system has evicted a record of a mapped segment from memory. */
export function requireRecord(file: Pick<ReadFile, 'path' | 'residency'>, view: DataView, offset: number): void {
  requireResident(file, offset, recordHeaderBytes, true)
  const end = recordEnd(view, offset)
  if (Math.floor(offset / pageBytes) !== Math.floor((end - 1) / pageBytes))
    requireResident(file, offset, end - offset, true)
}

export function readRecord({ bytes, view }: SegmentBytes, offset: number, target: RecordFields): void {
  const flags = view.getUint8(offset + flagsAt)
  let position = offset + recordHeaderBytes
  if (flags & flagExpires) {
    target.expiresAt = view.getFloat64(position, true)
    position += 8
  } else target.expiresAt = 0
  if (flags & flagStamp) {
    const high = view.getUint16(position + 4, true) | (view.getUint8(offset + stampHighAt) << 16)
    target.stamp = view.getUint32(position, true) + high * 0x1_0000_0000
    position += 6
  } else target.stamp = 0
  target.kind = flags & flagRange ? kindDeleteRange : flags & flagDelete ? kindDelete : kindPut
  target.tag = flags >>> 4
  target.sequence = recordSequence(view, offset)
  target.keyBytes = bytes
  target.keyStart = position
  target.keyEnd = position + view.getUint16(offset + keyLengthAt, true)
  target.valueBytes = bytes
  target.valueStart = target.keyEnd
  target.valueEnd = target.keyEnd + view.getUint32(offset + valueLengthAt, true)
}

/** Compares the record's key with `source[start, end)`, and returns a negative number, zero or a positive number. */
export function compareRecordKey(
  { bytes, view }: SegmentBytes,
  offset: number,
  source: Uint8Array,
  start: number,
  end: number,
): number {
  const keyStart = recordKeyStart(view, offset)
  return compareSlices(bytes, keyStart, keyStart + view.getUint16(offset + keyLengthAt, true), source, start, end)
}

export function recordKeyEquals(
  { bytes, view }: SegmentBytes,
  offset: number,
  source: Uint8Array,
  start: number,
  end: number,
): boolean {
  const length = end - start
  if (view.getUint16(offset + keyLengthAt, true) !== length) return false
  const keyStart = recordKeyStart(view, offset)
  for (let i = 0; i < length; i++) if (bytes[keyStart + i] !== source[start + i]) return false
  return true
}

/** Like `recordKeyEquals`, but faster, because it compares four bytes at a time. */
export function recordKeyEqualsIn(
  view: DataView,
  offset: number,
  source: DataView,
  start: number,
  end: number,
): boolean {
  if (view.getUint16(offset + keyLengthAt, true) !== end - start) return false
  let at = recordKeyStart(view, offset)
  let difference = 0
  for (; start + 4 <= end; start += 4, at += 4) difference |= view.getInt32(at, true) ^ source.getInt32(start, true)
  while (start < end) difference |= view.getUint8(at++) ^ source.getUint8(start++)
  return difference === 0
}
