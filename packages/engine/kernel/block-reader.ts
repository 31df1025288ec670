import { blockHeaderBytes, kindAndTagMask, metaCompressed, metaExpires, metaStamp, Version } from './record'
import { loadDifference, loadVarint, varintBytes } from './varint'

/**
 * Whether every record starts at its stored offset, and the records fill the block exactly. Mirrors `checkBlock` in
 * src/lsm/table/block-layout.ts.
 */
export function isWellFormed(block: usize, length: i32): bool {
  const count: i32 = load<u16>(block)
  const offsetBytes: i32 = load<u16>(block, 2)
  if (length < blockHeaderBytes || count === 0 || (offsetBytes !== 2 && offsetBytes !== 4)) return false
  const mask: u32 = offsetBytes === 2 ? 0xffff : 0xffff_ffff
  const records = firstRecord(block)
  let expected = i64(records - block)
  for (let at = block + blockHeaderBytes + count; at < records; at += offsetBytes) {
    if (expected >= length) return false
    const offset = load<u32>(at) & mask
    if (i64(offset) !== expected) return false
    expected = i64(offset) + recordBytes(block + offset)
  }
  return expected === length
}

export function firstRecord(block: usize): usize {
  return block + blockHeaderBytes + i32(load<u16>(block)) * (1 + i32(load<u8>(block, 2)))
}

/**
 * The size that `recordBytes` returns for a malformed record. It exceeds any block, so the caller's bounds check fails.
 */
const malformed: i64 = 0x1_0000_0000

function recordBytes(record: usize): i64 {
  let keyBytes: i64 = load<u8>(record)
  let storedBytes: i64 = load<u8>(record, 1)
  let at = record + 2
  if ((keyBytes | storedBytes) >= 128) {
    keyBytes = loadVarint(record)
    at = record + varintBytes(record)
    storedBytes = loadVarint(at)
    if (at > record + 3 || varintBytes(at) > 5) return malformed
    at += varintBytes(at)
  }
  const meta: i32 = load<u8>(at++)
  if (keyBytes === 0 || varintBytes(at) > 7) return malformed
  at += varintBytes(at)
  if (meta & metaExpires) {
    if (varintBytes(at) > 8) return malformed
    at += varintBytes(at)
  }
  if (meta & metaStamp) {
    if (varintBytes(at) > 8) return malformed
    at += varintBytes(at)
  }
  if (meta & metaCompressed) {
    if (varintBytes(at) > 3) return malformed
    at += varintBytes(at)
  }
  return i64(at - record) + keyBytes + storedBytes
}

/** Decodes a record of a well-formed block into `target`, and returns the record's end address. */
export function decodeRecord(record: usize, baseSequence: i64, baseStamp: i64, target: Version): usize {
  let keyBytes: i32 = load<u8>(record)
  let storedBytes: i32 = load<u8>(record, 1)
  let at = record + 2
  if ((keyBytes | storedBytes) >= 128) {
    keyBytes = i32(loadVarint(record))
    at = record + varintBytes(record)
    storedBytes = i32(loadVarint(at))
    at += varintBytes(at)
  }
  const meta: i32 = load<u8>(at++)
  let expiresAt: i64 = 0
  let stamp: i64 = 0
  let size = storedBytes
  const sequence = baseSequence + loadDifference(at)
  at += varintBytes(at)
  if (meta & metaExpires) {
    expiresAt = loadVarint(at)
    at += varintBytes(at)
  }
  if (meta & metaStamp) {
    stamp = baseStamp + loadDifference(at)
    at += varintBytes(at)
  }
  if (meta & metaCompressed) {
    size = load<u8>(at)
    if (size < 128) at++
    else {
      size = i32(loadVarint(at))
      at += varintBytes(at)
    }
    // Equal sizes would make this corrupt compressed value look uncompressed. Set an invalid size, which `addVersion`
    // rejects.
    if (size === storedBytes) size = -1
  }
  target.sequence = sequence
  target.expiresAt = expiresAt
  target.stamp = stamp
  target.key = at
  target.keyBytes = keyBytes
  target.storedBytes = storedBytes
  target.size = size
  target.kindAndTag = meta & kindAndTagMask
  return at + keyBytes + storedBytes
}
