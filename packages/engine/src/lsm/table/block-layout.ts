import { kindDelete, type RecordFields } from '../../log/record.js'
import type { BlockRef } from './block-memory.js'

/**
 * Encoding and decoding of data blocks. docs/internals/engine/table-format.md shows the layout.
 *
 * Keys are not prefix-compressed, so any record can be read in place, and only a compressed value needs a copy. A block
 * starts with one fingerprint byte per record. A point read thus touches the fingerprints, one offset and the record:
 * two or three cache lines, where a binary search over the keys would touch five.
 */
export const blockHeaderBytes = 10
export const blockEntriesMax = 65_535
/**
 * Maximum size of a record header: key length, value length, meta byte, sequence, expiry, stamp and uncompressed value
 * size.
 */
export const recordHeaderBytesMax = 3 + 5 + 1 + 7 + 8 + 8 + 3

const metaDelete = 1
const metaExpires = 2
const metaTagShift = 2
const metaTagMask = 15
const metaStamp = 1 << 6
const metaCompressed = 1 << 7

/**
 * Returns the one-byte fingerprint by which a block finds a key's record. It is the low byte of the key's hash, whereas
 * the Bloom filter selects its cache line by the high bits.
 */
export function fingerprintOf(hash: number): number {
  return hash & 0xff
}

/**
 * Writes a record header, and returns the offset at which the key belongs. The record is flagged as compressed if the
 * value's `storedBytes` differs from its uncompressed `size`.
 */
export function encodeRecordHeader(
  bytes: Uint8Array,
  at: number,
  fields: RecordFields,
  storedBytes: number,
  size: number,
  baseSequence: number,
  baseStamp: number,
): number {
  at = putVarint(bytes, at, fields.keyEnd - fields.keyStart)
  at = putVarint(bytes, at, storedBytes)
  const compressed = storedBytes !== size
  bytes[at++] =
    (fields.kind === kindDelete ? metaDelete : 0) |
    (fields.expiresAt === 0 ? 0 : metaExpires) |
    (fields.tag << metaTagShift) |
    (fields.stamp === 0 ? 0 : metaStamp) |
    (compressed ? metaCompressed : 0)
  at = putDifference(bytes, at, fields.sequence - baseSequence)
  if (fields.expiresAt !== 0) at = putVarint(bytes, at, fields.expiresAt)
  if (fields.stamp !== 0) at = putDifference(bytes, at, fields.stamp - baseStamp)
  return compressed ? putVarint(bytes, at, size) : at
}

/**
 * Writes a signed difference as a zigzag varint. The zigzag value may need 54 bits, one more than a double holds
 * exactly, so for a large difference the first byte is encoded separately.
 */
export function putDifference(bytes: Uint8Array, at: number, difference: number): number {
  const sign = difference < 0 ? 1 : 0
  const rest = difference < 0 ? -difference - 1 : difference
  if (rest < 2 ** 30) return putVarint(bytes, at, (rest << 1) | sign)
  bytes[at] = 0x80 | ((rest % 64) << 1) | sign
  return putVarint(bytes, at + 1, Math.floor(rest / 64))
}

/**
 * Decodes the record at `at` into `target` without copying. The block must have passed `checkBlock`. Returns 0 if the
 * value is not compressed. Otherwise it returns the value's uncompressed size, and `target` points at the compressed
 * bytes.
 */
export function decodeRecord(
  bytes: Uint8Array,
  at: number,
  baseSequence: number,
  baseStamp: number,
  target: RecordFields,
): number {
  let byte = bytes[at++]!
  let keyLength = byte & 0x7f
  for (let shift = 7; byte >= 0x80; shift += 7) {
    byte = bytes[at++]!
    keyLength |= (byte & 0x7f) << shift
  }
  byte = bytes[at++]!
  let valueLength = byte & 0x7f
  for (let shift = 7; byte >= 0x80; shift += 7) {
    byte = bytes[at++]!
    valueLength |= (byte & 0x7f) << shift
  }
  const meta = bytes[at++]!
  const sequenceAt = at
  byte = bytes[at++]!
  let delta = byte & 0x7f
  for (let shift = 7; byte >= 0x80 && shift < 28; shift += 7) {
    byte = bytes[at++]!
    delta |= (byte & 0x7f) << shift
  }
  if (byte < 0x80) {
    target.sequence = baseSequence + ((delta >>> 1) ^ -(delta & 1))
  } else {
    target.sequence = baseSequence + getDifference(bytes, sequenceAt)
    at = skipVarint(bytes, at)
  }
  if ((meta & metaExpires) !== 0) {
    target.expiresAt = wideVarint(bytes, at)
    at = skipVarint(bytes, at)
  } else {
    target.expiresAt = 0
  }
  if ((meta & metaStamp) !== 0) {
    target.stamp = baseStamp + getDifference(bytes, at)
    at = skipVarint(bytes, at)
  } else {
    target.stamp = 0
  }
  let size = 0
  if ((meta & metaCompressed) !== 0) {
    byte = bytes[at++]!
    size = byte & 0x7f
    for (let shift = 7; byte >= 0x80; shift += 7) {
      byte = bytes[at++]!
      size |= (byte & 0x7f) << shift
    }
  }
  const keyEnd = at + keyLength
  target.keyBytes = bytes
  target.keyStart = at
  target.keyEnd = keyEnd
  target.valueBytes = bytes
  target.valueStart = keyEnd
  target.valueEnd = keyEnd + valueLength
  target.kind = meta & metaDelete
  target.tag = (meta >>> metaTagShift) & metaTagMask
  return size
}

/** Reads a varint of more than 32 bits, which bitwise operators cannot hold. */
function wideVarint(bytes: Uint8Array, at: number): number {
  let value = 0
  let byte = 0x80
  for (let scale = 1; byte >= 0x80; scale *= 128) {
    byte = bytes[at++]!
    value += (byte & 0x7f) * scale
  }
  return value
}

/** Reads a zigzag varint that `putDifference` wrote. */
export function getDifference(bytes: Uint8Array, at: number): number {
  let byte = bytes[at++]!
  const isNegative = (byte & 1) !== 0
  let rest = (byte & 0x7f) >>> 1
  for (let scale = 64; byte >= 0x80; scale *= 128) {
    byte = bytes[at++]!
    rest += (byte & 0x7f) * scale
  }
  return isNegative ? -rest - 1 : rest
}

function skipVarint(bytes: Uint8Array, at: number): number {
  while (bytes[at]! >= 0x80) at++
  return at + 1
}

/**
 * Validates the structure of the block in `bytes[start, start + length)`. Returns a description of the problem, or
 * `undefined` if it is well-formed. A well-formed block cannot cause an out-of-bounds read, even if its checksum was
 * forged. The check takes a few nanoseconds per record.
 */
export function checkBlock(bytes: Uint8Array, start: number, length: number): string | undefined {
  if (length < blockHeaderBytes) return `a block of ${length} bytes has no room for its header`
  const count = bytes[start]! | (bytes[start + 1]! << 8)
  const offsetBytes = bytes[start + 2]!
  if (count === 0) return 'a block has no records'
  if ((offsetBytes !== 2 && offsetBytes !== 4) || bytes[start + 3] !== 0) return 'a block header has unknown flags'
  const end = start + length
  let at = start + blockHeaderBytes + count * (1 + offsetBytes)
  const offsets = start + blockHeaderBytes + count
  for (let i = 0; i < count; i++) {
    if (at >= end || start + offsetAt(bytes, offsets, offsetBytes, i) !== at)
      return `record ${i} is not where its offset says`
    at = recordEnd(bytes, at, end)
    if (at < 0) return `record ${i} extends beyond its block`
  }
  return at === end ? undefined : 'bytes follow the last record of a block'
}

/**
 * Returns the end of the record at `at`, or -1 if it is malformed or extends beyond the block. `decodeRecord` relies on
 * this check.
 */
function recordEnd(bytes: Uint8Array, at: number, end: number): number {
  let keyLength = 0
  let valueLength = 0
  let byte = 0x80
  for (let shift = 0; byte >= 0x80; shift += 7) {
    if (at >= end || shift > 14) return -1
    byte = bytes[at++]!
    keyLength |= (byte & 0x7f) << shift
  }
  byte = 0x80
  for (let shift = 0; byte >= 0x80; shift += 7) {
    if (at >= end || shift > 21) {
      // Only a length of exactly 256 MiB needs a fifth byte, in which only the lowest bit may be set.
      if (at >= end || shift > 28 || bytes[at]! > 1) return -1
    }
    byte = bytes[at++]!
    valueLength |= (byte & 0x7f) << shift
  }
  if (keyLength === 0 || at >= end) return -1
  const meta = bytes[at++]!
  at = varintEnd(bytes, at, end, 7)
  if (at >= 0 && (meta & metaExpires) !== 0) at = varintEnd(bytes, at, end, 8)
  if (at >= 0 && (meta & metaStamp) !== 0) at = varintEnd(bytes, at, end, 8)
  if (at >= 0 && (meta & metaCompressed) !== 0) at = varintEnd(bytes, at, end, 3)
  if (at < 0) return -1
  at += keyLength + valueLength
  return at > end ? -1 : at
}

/** Returns the end of a varint, or -1 if it is longer than `bytesMax` bytes or extends beyond the block. */
function varintEnd(bytes: Uint8Array, at: number, end: number, bytesMax: number): number {
  for (let digits = 0; digits < bytesMax && at < end; digits++) if (bytes[at++]! < 0x80) return at
  return -1
}

/** Returns the offset of record `i` from the block's start. The array of offsets begins at `offsets`. */
export function offsetAt(bytes: Uint8Array, offsets: number, offsetBytes: number, i: number): number {
  if (offsetBytes === 2) {
    const at = offsets + i * 2
    return bytes[at]! | (bytes[at + 1]! << 8)
  }
  const at = offsets + i * 4
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
}

/**
 * Searches the `count` fingerprints at `start` for `fingerprint`, from index `from` onwards. Returns the first matching
 * index, or at least `count` if there is none.
 *
 * It compares four bytes at a time with the zero-byte test from Warren's "Hacker's Delight" (6-1). It may therefore
 * read up to three bytes past the fingerprints, into the block's offset array.
 */
export function findFingerprint(
  view: DataView,
  start: number,
  count: number,
  from: number,
  fingerprint: number,
): number {
  const pattern = Math.imul(fingerprint, 0x01010101)
  for (let i = from; i < count; i += 4) {
    const difference = view.getInt32(start + i, true) ^ pattern
    const zeros = (difference - 0x01010101) & ~difference & 0x80808080
    if (zeros !== 0) return i + ((31 - Math.clz32(zeros & -zeros)) >>> 3)
  }
  return count
}

/** Returns the block-relative offset of the first record whose fingerprint matches `hash`, or 0 if there is none. */
export function recordWithFingerprint({ bytes, view, start }: BlockRef, hash: number): number {
  const count = bytes[start]! | (bytes[start + 1]! << 8)
  const fingerprints = start + blockHeaderBytes
  const entry = findFingerprint(view, fingerprints, count, 0, fingerprintOf(hash))
  return entry < count ? offsetAt(bytes, fingerprints + count, bytes[start + 2]!, entry) : 0
}

/** Returns the base sequence of the block at `start`. Its records store theirs as differences from it. */
export const baseSequenceOf = (bytes: Uint8Array, start: number): number => getUint48(bytes, start + 4)

/** Returns the block-relative offset of the first record. */
export function firstRecordOf({ bytes, start }: BlockRef): number {
  return blockHeaderBytes + (bytes[start]! | (bytes[start + 1]! << 8)) * (1 + bytes[start + 2]!)
}

export function putVarint(bytes: Uint8Array, at: number, value: number): number {
  while (value >= 2 ** 31) {
    bytes[at++] = (value % 128) | 0x80
    value = Math.floor(value / 128)
  }
  while (value >= 0x80) {
    bytes[at++] = (value & 0x7f) | 0x80
    value >>>= 7
  }
  bytes[at++] = value
  return at
}

export function putUint48(bytes: Uint8Array, at: number, value: number): number {
  const low = value >>> 0
  const high = Math.floor(value / 2 ** 32)
  bytes[at] = low
  bytes[at + 1] = low >>> 8
  bytes[at + 2] = low >>> 16
  bytes[at + 3] = low >>> 24
  bytes[at + 4] = high
  bytes[at + 5] = high >>> 8
  return at + 6
}

export function getUint48(bytes: Uint8Array, at: number): number {
  const low = (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
  return low + (bytes[at + 4]! | (bytes[at + 5]! << 8)) * 2 ** 32
}
