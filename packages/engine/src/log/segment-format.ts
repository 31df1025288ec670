import { crc32 } from '../bytes/checksum.js'
import { CorruptionError, NewerFormatError } from '../errors/errors.js'

/**
 * The format of a log segment, which serves as both write-ahead log and memtable. See
 * docs/internals/engine/segment-format.md.
 *
 *   page 0: header, two watermark copies         4096: frames, back to back, 8-byte aligned, then zeros
 *   frame:  crc u32 | payload length u32 | record count u32, then the records: one write, or one atomic batch
 *   record: 20-byte header, [expiresAt f64], [stamp, its lower 48 bits], key, value, zeros to a multiple of 4
 *
 * All integers are little-endian. A frame's checksum is seeded with the segment's random salt and the frame's offset.
 * This invalidates frames from another file, from another offset, or left over in reused disk blocks.
 */
/** "CSKDLOG\n" */
export const segmentMagic = 0x0a474f4c444b5343n
export const segmentVersion = 1
export const framesStart = 4096
export const frameHeaderBytes = 12
export const recordHeaderBytes = 20
/** Maximum segment size. Offsets must fit in 31 bits, so that JavaScript's bitwise operators work on them. */
export const segmentBytesMax = 0x7fff_f000

// Field offsets within a record header.
export const flagsAt = 0 // bit 0: delete, bit 1: expires, bit 2: has a stamp, bit 3: delete range, bits 4-7: tag
/** Offset of the byte with bits 48 to 52 of the record's stamp: its version or write time (see `hybrid-time.ts`). */
export const stampHighAt = 1
export const keyLengthAt = 2
export const valueLengthAt = 4
/**
 * Offset of a record header field whose meaning depends on the backend. In an LSM store, it holds the offset of the
 * key's previous record in this segment, or 0. Snapshot reads follow that chain. In Bitcask, it holds the offset of the
 * record's frame (its write batch), or 0 for a single-record frame. In a `RecordLog`, it always holds the frame's
 * offset.
 */
export const previousAt = 8
export const sequenceLowAt = 12
export const sequenceHighAt = 16

export const flagDelete = 1
export const flagExpires = 2
export const flagStamp = 4
/**
 * Marks a range tombstone, whose key and value are its bounds. The upper bound is exclusive, and empty if unbounded.
 */
export const flagRange = 8

export interface SegmentHeader {
  fileNumber: number
  salt: number
}

/**
 * Records how far the segment has been fsynced. Its two copies are written alternately, so that one is always intact.
 */
export interface Watermark {
  generation: number
  /** Offset up to which the segment is fsynced. */
  syncedEnd: number
}

const headerEnd = 32
const watermarkCopies = [64, 128] as const

export function writeSegmentHeader(view: DataView, bytes: Uint8Array, header: SegmentHeader): void {
  view.setBigUint64(0, segmentMagic, true)
  view.setUint32(8, segmentVersion, true)
  view.setUint32(12, header.salt, true)
  view.setBigUint64(16, BigInt(header.fileNumber), true)
  view.setUint32(24, 0, true)
  view.setUint32(28, crc32(bytes, view, 0, 28, 0), true)
}

/**
 * Parses and validates a segment header. Returns `undefined` if the header is all zeros, or the file ends within the
 * header page.
 */
export function readSegmentHeader(
  view: DataView,
  bytes: Uint8Array,
  file: string,
  fileNumber: number,
): SegmentHeader | undefined {
  if (bytes.length < 8 || bytes.subarray(0, headerEnd).every((byte) => byte === 0)) return undefined
  if (view.getBigUint64(0, true) !== segmentMagic) throw new CorruptionError(file, 0, 'not a log segment (bad magic)')
  if (bytes.length < framesStart) return undefined
  if (view.getUint32(28, true) !== crc32(bytes, view, 0, 28, 0))
    throw new CorruptionError(file, 0, 'segment header checksum mismatch')
  const version = view.getUint32(8, true)
  if (version > segmentVersion) throw new NewerFormatError(file, version, segmentVersion)
  const found = Number(view.getBigUint64(16, true))
  if (found !== fileNumber)
    throw new CorruptionError(
      file,
      16,
      `its header says that it is segment ${found}, which does not match its file name`,
    )
  return { fileNumber, salt: view.getUint32(12, true) }
}

/**
 * Stores the segment's fsynced offset (`watermark`) in the older of its two copies in the segment header. Returns the
 * changed byte range, which the caller must pass to the file's `commit`.
 */
export function writeWatermark(
  view: DataView,
  bytes: Uint8Array,
  salt: number,
  watermark: Watermark,
): { start: number; end: number } {
  const start = watermarkCopies[watermark.generation & 1]!
  view.setUint32(start, watermark.generation, true)
  view.setUint32(start + 4, watermark.syncedEnd, true)
  view.setUint32(start + 8, crc32(bytes, view, start, start + 8, salt), true)
  return { start, end: start + 12 }
}

/**
 * Returns the segment's fsynced offset (watermark) from the newer intact one of its two copies in the segment header.
 * If neither copy is valid, no records count as fsynced.
 */
export function readWatermark(view: DataView, bytes: Uint8Array, salt: number): Watermark {
  let newest: Watermark = { generation: 0, syncedEnd: framesStart }
  for (const start of watermarkCopies) {
    if (view.getUint32(start + 8, true) !== crc32(bytes, view, start, start + 8, salt)) continue
    const generation = view.getUint32(start, true)
    if (generation > newest.generation) newest = { generation, syncedEnd: view.getUint32(start + 4, true) }
  }
  return newest
}

export const align4 = (bytes: number) => (bytes + 3) & ~3
export const align8 = (bytes: number) => (bytes + 7) & ~7

/**
 * Converts `kindPut`, `kindDelete` or `kindDeleteRange` to record flags. It is branchless, because every write calls
 * it.
 */
export const kindFlags = (kind: number) => (kind & 1) | ((kind & 2) << 2)

/** Returns the flags for a record's optional fields: `flagExpires` and `flagStamp`. */
export function timeFlags(expiresAt: number, stamp: number): number {
  return (expiresAt === 0 ? 0 : flagExpires) | (stamp === 0 ? 0 : flagStamp)
}

/**
 * Returns the size of the optional fields between a record's header and its key: 8 bytes for the expiry, and 6 for the
 * version or write time (stamp). It is branchless, because every key comparison calls it.
 */
export function timeBytes(flags: number): number {
  return ((flags & flagExpires) << 2) + (flags & flagStamp) + ((flags & flagStamp) >>> 1)
}

export function recordBytes(keyLength: number, valueLength: number, flags: number): number {
  return align4(recordHeaderBytes + timeBytes(flags) + keyLength + valueLength)
}

export function writeRecordHeader(
  view: DataView,
  offset: number,
  flags: number,
  keyLength: number,
  valueLength: number,
  previous: number,
  sequence: number,
): void {
  view.setUint32(offset + flagsAt, flags | (keyLength << 16), true)
  view.setUint32(offset + valueLengthAt, valueLength, true)
  view.setUint32(offset + previousAt, previous, true)
  view.setUint32(offset + sequenceLowAt, sequence >>> 0, true)
  view.setUint32(offset + sequenceHighAt, Math.floor(sequence / 0x1_0000_0000), true)
}

/** Writes the optional fields of the record at `offset`, whose header is written. Returns the offset of its key. */
export function writeRecordTimes(view: DataView, offset: number, expiresAt: number, stamp: number): number {
  let position = offset + recordHeaderBytes
  if (expiresAt !== 0) {
    view.setFloat64(position, expiresAt, true)
    position += 8
  }
  if (stamp !== 0) {
    view.setUint32(position, stamp >>> 0, true)
    view.setUint16(position + 4, Math.floor(stamp / 0x1_0000_0000), true)
    view.setUint8(offset + stampHighAt, stamp / 0x1_0000_0000_0000)
    position += 6
  }
  return position
}

/** Writes the header of a frame whose payload is complete. The frame is valid once the checksum is written. */
export function finishFrame(
  view: DataView,
  bytes: Uint8Array,
  salt: number,
  start: number,
  end: number,
  count: number,
): void {
  view.setUint32(start + 4, end - start - frameHeaderBytes, true)
  view.setUint32(start + 8, count, true)
  view.setUint32(start, crc32(bytes, view, start + 4, end, (salt ^ start) >>> 0), true)
}

/** Verifies the frame at `start` and returns its end offset, or 0 if there is no valid frame. */
export function frameEnd(view: DataView, bytes: Uint8Array, salt: number, start: number): number {
  if (start + frameHeaderBytes > bytes.length) return 0
  const end = start + frameHeaderBytes + view.getUint32(start + 4, true)
  if (end > bytes.length) return 0
  return view.getUint32(start, true) === crc32(bytes, view, start + 4, end, (salt ^ start) >>> 0) ? end : 0
}

/** Bytes reserved at the end of every segment for its seal, an empty frame that marks the segment as complete. */
export const sealBytes = 16

/**
 * Returns the maximum space that a record needs in a segment, which includes its own frame header and padding. `flags`
 * comes from `timeFlags`.
 */
export function frameBytes(keyLength: number, valueLength: number, flags: number): number {
  return align8(frameHeaderBytes + recordBytes(keyLength, valueLength, flags))
}

/** Returns the segment capacity needed for records totalling `bytes`. */
export const segmentCapacityFor = (bytes: number) => framesStart + bytes + frameHeaderBytes + 8 + sealBytes
