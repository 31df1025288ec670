import { crc32 as nativeCrc32 } from 'node:zlib'
import { viewOf } from '../bytes/bytes.js'
import { CorruptionError, NewerFormatError } from '../errors/errors.js'
import type { DataSummary } from './data-summary.js'
import { offsetLimit } from './keydir/keydir.js'

/**
 * A hint file lists the locations of one data file's records, so that an open can load the keydir without reading the
 * data file. See docs/internals/engine/bitcask.md#hint-format.
 *
 *   header (96 bytes) | entries of 24 bytes, ascending by slot | crc u32 of everything before it
 *
 * All integers are little-endian. The header repeats the data file's salt and end offset, so a hint is rejected if it
 * was written for an earlier file with the same number, or for only part of the file.
 */
/** The hint file's magic bytes, "CSKDHNT\n". */
const hintMagic = 0x0a544e48444b5343n
const hintVersion = 1
export const hintHeaderBytes = 96
export const hintEntryBytes = 24
export const hintFileBytes = (entries: number) => hintHeaderBytes + entries * hintEntryBytes + 4

/** Identifies the data file that a hint describes. `end` is the end offset of its records when the hint was written. */
export interface DataFileId {
  number: number
  salt: number
  end: number
}

// Offsets of the fields of an entry.
const hashAt = 0
const identityLowAt = 4
const identityHighAt = 8
const slotAt = 10
/** The record offset field. Record offsets are multiples of 4, so bit 0 is free to mark a tombstone. */
const offsetAt = 12
const sequenceHighAt = 16
const sizeAt = 18
const sequenceLowAt = 20

export interface HintEntry {
  slot: number
  hash: number
  /**
   * The low 32 bits of the key's *identity*, a 48-bit keyed hash. Hints store no keys, so entries with the same slot,
   * hash and identity are assumed to have the same key.
   */
  identityLow: number
  identityHigh: number
  offset: number
  tombstone: boolean
  sequence: number
  /** Size of the record in its data file, rounded up by at most 1/2000. */
  size: number
}

export function writeHintEntry(view: DataView, at: number, entry: HintEntry): void {
  view.setUint32(at + hashAt, entry.hash, true)
  view.setUint32(at + identityLowAt, entry.identityLow, true)
  view.setUint16(at + identityHighAt, entry.identityHigh, true)
  view.setUint16(at + slotAt, entry.slot, true)
  view.setUint32(at + offsetAt, entry.offset | (entry.tombstone ? 1 : 0), true)
  view.setUint16(at + sequenceHighAt, Math.floor(entry.sequence / 0x1_0000_0000), true)
  view.setUint16(at + sizeAt, encodeSize(entry.size), true)
  view.setUint32(at + sequenceLowAt, entry.sequence % 0x1_0000_0000, true)
}

/** Encodes a size in 4-byte units as a 16-bit float, with a 12-bit mantissa and a 4-bit exponent, rounding up. */
function encodeSize(size: number): number {
  let units = Math.ceil(size / 4)
  let exponent = 0
  while (units > 0xfff) {
    units = Math.ceil(units / 2)
    exponent++
  }
  return (exponent << 12) | units
}

const decodeSize = (code: number) => ((code & 0xfff) << (code >>> 12)) * 4

/** Writes the header and checksum into `bytes`, which must already contain the `count` entries. */
export function finishHint(bytes: Uint8Array, dataFile: DataFileId, summary: DataSummary, count: number): void {
  const view = viewOf(bytes)
  view.setBigUint64(0, hintMagic, true)
  view.setUint32(8, hintVersion, true)
  view.setUint32(12, dataFile.salt, true)
  view.setBigUint64(16, BigInt(dataFile.number), true)
  view.setUint32(24, dataFile.end, true)
  view.setUint32(28, count, true)
  view.setFloat64(32, summary.records, true)
  view.setFloat64(40, summary.tombstones, true)
  view.setFloat64(48, summary.smallestSequence, true)
  view.setFloat64(56, summary.largestSequence, true)
  view.setFloat64(64, summary.expiringBytes, true)
  view.setFloat64(72, summary.expiresFrom, true)
  view.setFloat64(80, summary.expiresBy, true)
  view.setFloat64(88, summary.bytes, true)
  const end = bytes.length - 4
  view.setUint32(end, nativeCrc32(bytes.subarray(0, end)) >>> 0, true)
}

// The layout of an entry as 32-bit words, for reading millions of entries quickly.
export const hintEntryWords = hintEntryBytes / 4
export const hashWord = 0
export const identityLowWord = 1
/**
 * Index of the word with the upper bits of the key's keyed hash (`identityHigh`) in its low half, and the key's Redis
 * hash slot in its high half.
 */
export const slotWord = 2
export const slotShift = 16
export const offsetWord = 3
/** This word holds the sequence's upper bits in its low half, and the encoded size in its high half. */
export const sizeWord = 4
export const sequenceLowWord = 5
export const tombstoneBit = 1

/** Whether the entry at `a` has a higher sequence than the one at `b`. */
export function isNewer(words: Uint32Array, a: number, b: number): boolean {
  const difference = (words[a + sizeWord]! & 0xffff) - (words[b + sizeWord]! & 0xffff)
  return difference === 0 ? words[a + sequenceLowWord]! > words[b + sequenceLowWord]! : difference > 0
}

export const recordSizeOf = (words: Uint32Array, entry: number) => decodeSize(words[entry + sizeWord]! >>> 16)

/** Reads the entries of a hint file in place. */
export class HintReader {
  readonly dataFile: DataFileId
  readonly count: number
  readonly summary: DataSummary
  /** All entries, `hintEntryWords` words each. */
  readonly words: Uint32Array
  readonly #view: DataView

  /**
   * Throws `CorruptionError` if the hint is corrupt or does not belong to `dataFile`. Pass `undefined` to accept a hint
   * for any data file.
   */
  constructor(bytes: Uint8Array, dataFile: DataFileId | undefined, file: string) {
    const view = viewOf(bytes)
    if (bytes.length < hintHeaderBytes + 4) throw new CorruptionError(file, 0, `it is only ${bytes.length} bytes long`)
    if (view.getBigUint64(0, true) !== hintMagic) throw new CorruptionError(file, 0, 'not a hint file (bad magic)')
    const end = bytes.length - 4
    if (view.getUint32(end, true) !== nativeCrc32(bytes.subarray(0, end)) >>> 0)
      throw new CorruptionError(file, 0, 'it does not match its checksum')
    const version = view.getUint32(8, true)
    if (version > hintVersion) throw new NewerFormatError(file, version, hintVersion)
    const stored = {
      number: Number(view.getBigUint64(16, true)),
      salt: view.getUint32(12, true),
      end: view.getUint32(24, true),
    }
    if (
      dataFile !== undefined &&
      (stored.number !== dataFile.number || stored.salt !== dataFile.salt || stored.end !== dataFile.end)
    )
      throw new CorruptionError(
        file,
        12,
        `it belongs to another data file (number ${stored.number}, ending at offset ${stored.end})`,
      )
    this.dataFile = stored
    this.count = view.getUint32(28, true)
    if (hintFileBytes(this.count) !== bytes.length)
      throw new CorruptionError(file, 28, `it lists ${this.count} records, but has ${bytes.length} bytes`)
    this.summary = {
      records: view.getFloat64(32, true),
      tombstones: view.getFloat64(40, true),
      smallestSequence: view.getFloat64(48, true),
      largestSequence: view.getFloat64(56, true),
      expiringBytes: view.getFloat64(64, true),
      expiresFrom: view.getFloat64(72, true),
      expiresBy: view.getFloat64(80, true),
      bytes: view.getFloat64(88, true),
    }
    this.#view = view
    const start = bytes.byteOffset + hintHeaderBytes
    const aligned = start % 4 === 0 ? bytes.buffer : bytes.slice(hintHeaderBytes, end).buffer
    this.words = new Uint32Array(aligned, start % 4 === 0 ? start : 0, this.count * hintEntryWords)
  }

  slot(i: number): number {
    return this.#view.getUint16(hintHeaderBytes + i * hintEntryBytes + slotAt, true)
  }

  hash(i: number): number {
    return this.#view.getUint32(hintHeaderBytes + i * hintEntryBytes + hashAt, true)
  }

  identityLow(i: number): number {
    return this.#view.getUint32(hintHeaderBytes + i * hintEntryBytes + identityLowAt, true)
  }

  identityHigh(i: number): number {
    return this.#view.getUint16(hintHeaderBytes + i * hintEntryBytes + identityHighAt, true)
  }

  offset(i: number): number {
    return this.#view.getUint32(hintHeaderBytes + i * hintEntryBytes + offsetAt, true) & (offsetLimit - 4)
  }

  isTombstone(i: number): boolean {
    return (this.#view.getUint8(hintHeaderBytes + i * hintEntryBytes + offsetAt) & 1) === 1
  }

  sequence(i: number): number {
    const at = hintHeaderBytes + i * hintEntryBytes
    return (
      this.#view.getUint16(at + sequenceHighAt, true) * 0x1_0000_0000 + this.#view.getUint32(at + sequenceLowAt, true)
    )
  }

  size(i: number): number {
    return decodeSize(this.#view.getUint16(hintHeaderBytes + i * hintEntryBytes + sizeAt, true))
  }
}
