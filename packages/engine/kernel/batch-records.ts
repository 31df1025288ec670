// Decodes the record batches of `ingest`. src/lsm/ingest/record-batch.ts encodes them, and has already checked the
// records' order and limits.
import { longValueBytesMin, metaTagShift, Version } from './record'
import { write } from './table-writer'

const headerBytes: i32 = 25

const current: Version = changetype<Version>(memory.data(offsetof<Version>(), 8))

/**
 * Writes the buffer's records to the output tables, stopping before the first incomplete one. A large value need not be
 * in the buffer. Returns the offset of the next record, relative to `start`.
 */
export function addBatchRecords(start: usize, length: i32): i32 {
  let next = 0
  while (next + headerBytes <= length) {
    const at = start + next
    const keyBytes = load<i32>(at)
    const size = load<i32>(at, 4)
    const keyEnd = next + headerBytes + keyBytes
    if (keyEnd + (size < longValueBytesMin ? size : 0) > length) break
    current.key = at + headerBytes
    current.keyBytes = keyBytes
    current.size = size
    current.storedBytes = size
    current.expiresAt = i64(load<f64>(at, 8))
    current.stamp = i64(load<f64>(at, 16))
    current.kindAndTag = i32(load<u8>(at, 24)) << metaTagShift
    write(current, true)
    next = keyEnd + size
  }
  return next
}
