import { hashKey } from './bytes'
import { crc32 } from './checksum'
import { endOf, keyBytesOf, keyOf } from './segment-records'

const frameHeaderBytes: i32 = 12

/**
 * Verifies complete log frames that were copied to `start` from offset `position` of their log segment. The copy is
 * modified. Returns the number of records, or -1 if any frame is invalid. Unless `found` is 0, each record's segment
 * offset and key hash are written to the address `found`.
 *
 * Most frames are too short for SIMD, so a single CRC is computed over all of them. This works because a valid frame,
 * with its CRC seed XORed into its first bytes and its checksum appended, is a multiple of the CRC polynomial. So is
 * any concatenation of such frames.
 */
export function checkFrames(start: usize, length: i32, position: i32, salt: u32, found: usize): i32 {
  const end = start + length
  const origin = start - position
  let records = 0
  let checksum = load<u32>(start)
  for (let frame = start; frame < end;) {
    const payloadBytes = load<u32>(frame, 4)
    let record = frame + frameHeaderBytes
    if (u64(record) + u64(payloadBytes) > u64(end)) return -1
    const frameEnd = record + payloadBytes
    for (; record < frameEnd; records++) {
      const recordEnd = endOf(record)
      if (recordEnd > u64(frameEnd)) return -1
      if (found !== 0) {
        store<u32>(found + 8 * records, record - origin)
        store<u32>(found + 8 * records, hashKey(keyOf(record), keyBytesOf(record)), 4)
      }
      record = usize(recordEnd)
    }
    store<u32>(frame, payloadBytes ^ ~(salt ^ u32(frame - origin)), 4)
    frame = (frameEnd + 7) & ~7
    const nextChecksum = load<u32>(frame)
    store<u32>(frame, 0)
    store<u32>(frameEnd, ~checksum)
    checksum = nextChecksum
  }
  return crc32(start + 4, length, u32.MAX_VALUE) === u32.MAX_VALUE ? records : -1
}
