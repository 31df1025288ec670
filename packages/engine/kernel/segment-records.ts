// Decodes records in the log segment format. See src/log/segment-format.ts.
import { loadUint48 } from './bytes'
import { metaTagShift, Version } from './record'
import { addVersion } from './versions'

const recordHeaderBytes: i32 = 20
const flagDelete: i32 = 1
const flagExpires: i32 = 2
const flagStamp: i32 = 4

const current: Version = changetype<Version>(memory.data(offsetof<Version>(), 8))

export function keyOf(record: usize): usize {
  const flags: i32 = load<u8>(record)
  return record + recordHeaderBytes + (flags & flagExpires ? 8 : 0) + (flags & flagStamp ? 6 : 0)
}

export function keyBytesOf(record: usize): i32 {
  return load<u16>(record, 2)
}

/** Returns a record's end address. The result has 64 bits, because a corrupt length could overflow 32. */
export function endOf(record: usize): u64 {
  return (u64(keyOf(record) + keyBytesOf(record)) + u64(load<u32>(record, 4)) + 3) & ~3
}

/**
 * Passes a buffer of sorted, contiguous records to `addVersion`. The last record's value may be omitted if it is large.
 */
export function addSegmentRecords(start: usize, length: i32): void {
  for (let next = u64(start); next < u64(start + length); next = endOf(usize(next))) {
    const at = usize(next)
    const flags: i32 = load<u8>(at)
    const key = keyOf(at)
    current.key = key
    current.keyBytes = keyBytesOf(at)
    current.size = i32(min<u32>(load<u32>(at, 4), i32.MAX_VALUE))
    current.storedBytes = current.size
    current.kindAndTag = (flags & flagDelete) | ((flags >> 4) << metaTagShift)
    current.sequence = loadUint48(at + 12)
    current.expiresAt = flags & flagExpires ? i64(load<f64>(at, recordHeaderBytes)) : 0
    current.stamp = flags & flagStamp ? loadUint48(key - 6) | (i64(load<u8>(at, 1)) << 48) : 0
    addVersion(current)
  }
}
