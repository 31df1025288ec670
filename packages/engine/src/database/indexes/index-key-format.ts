import { Buffer } from 'node:buffer'
import { slotOfKey } from '../../bytes/key-slot.js'
import type { IndexValue } from '../../interface/store-indexes.js'
import {
  afterSlotMark,
  hiddenPrefix,
  hiddenPrefixBytes,
  hiddenSpace,
  hiddenSpaceOf,
  slotMark,
  slotMarkBytes,
  writeSlotMark,
} from '../../keys/hidden-key-format.js'
import { isDouble, sortableDecimal } from '../../tools/json-numbers.js'

/*
 * Key format of index entries. See docs/internals/engine/indexes.md#index-key-format.
 *
 *   prefix of internal key space 32 | index id: 8 bytes | indexed values | hash tag | key of the record
 *
 * The hash tag (slot mark) puts the entry in the same hash slot as its record. Encoded values are held in latin1
 * strings, with one character per byte, so that they compare like the bytes.
 */

/** Strings are truncated to this many UTF-8 bytes in an index key. */
export const stringBytesMax = 256
/**
 * Maximum length of an indexed record's key, in bytes. A record with a longer key gets only a `skipMarker` entry, which
 * records that it was not indexed.
 */
export const indexedKeyBytesMax = 4096
/** A marker has so many bytes of its record's key, and then a hash of a longer key. */
export const markedKeyBytesMax = 32_768
const keyHashBytes = 32

/**
 * Markers that take the place of the indexed values in an index entry's key, to record why a record was not fully
 * indexed. They sort before all real values.
 */
export const skipMarker = { longArrays: '\x01', twoArrays: '\x02', longKeys: '\x03' } as const
/** The marker that a partition's leader writes after a loss of records or entries. It has no record. */
export const lossMarker = '\x04'
export const lowestValue = '\x10'
const [isFalse, isTrue, numberType, stringType] = ['\x11', '\x12', '\x13', '\x14']
/**
 * A byte that sorts after anything that can follow an encoded value or a string prefix. It is used to build range
 * bounds.
 */
export const upperSentinel = '\xff'

const numberBytes = 8
const space = Buffer.from(hiddenPrefix(hiddenSpace.index)).toString('latin1')
export const valuesAt: number = hiddenPrefixBytes + numberBytes

/** Returns the prefix shared by all entry keys of the index with this number. */
export function indexPrefix(number: number): string {
  let digits = ''
  for (let i = 0, rest = number; i < numberBytes; i++, rest = Math.floor(rest / 64))
    digits = String.fromCharCode(0x30 + (rest % 64)) + digits
  return space + digits
}

export const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1')

export const bufferOf = (bytes: Uint8Array, start = 0, end: number = bytes.length): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start)

/** Unless `isExact`, a number that is no double is encoded as the nearest one. */
export function encodeValue(value: IndexValue, bytesMax: number, isExact = true): string {
  if (typeof value === 'string') return encodeString(utf8Of(value), bytesMax)
  if (typeof value === 'number') return encodeNumber(value)
  if (value === null || typeof value === 'boolean') return value === null ? lowestValue : value ? isTrue : isFalse
  return encodeNumberText(String(value), bytesMax, isExact)
}

/** Returns the UTF-8 encoding of a text as a latin1 string, with one character per byte. */
export const utf8Of = (text: string): string =>
  Buffer.byteLength(text) === text.length ? text : Buffer.from(text).toString('latin1')

// biome-ignore lint/suspicious/noControlCharactersInRegex: these bytes are escaped
const escaped = /[\x00\x01z{]/g
const escapes: Record<string, string> = { '\x00': '\x01\x01', '\x01': '\x01\x02', z: 'z\x01', '{': 'z\x02' }

/**
 * Encodes a string without its terminator, which gives the common prefix of all encoded strings that start with these
 * bytes.
 */
export const stringStart = (utf8: string, bytesMax: number): string =>
  stringType + utf8.slice(0, bytesMax).replace(escaped, (byte) => escapes[byte]!)

export const encodeString = (utf8: string, bytesMax: number): string => `${stringStart(utf8, bytesMax)}\x00`

const double = new DataView(new ArrayBuffer(8))

/**
 * Encodes a double so that byte order equals numeric order. Each byte holds seven bits and has its high bit set, so
 * that none is "{".
 */
function encodeNumber(number: number): string {
  // Adding 0 turns -0 into 0.
  double.setFloat64(0, number + 0)
  const sign = double.getInt32(0) >> 31
  const high = double.getInt32(0) ^ (sign | 0x8000_0000)
  const low = double.getInt32(4) ^ sign
  return numberType + sevenBitsEach(high) + sevenBitsEach(low)
}

/**
 * Encodes a JSON number. One that is no double follows the double below it: after that come `upperSentinel`, and its
 * digits as a string.
 */
export function encodeNumberText(text: string, bytesMax: number, isExact: boolean): string {
  const nearest = Number(text)
  if (!isExact || isDouble(text, nearest)) return encodeNumber(nearest)
  const decimal = sortableDecimal(text)
  const isAbove = Number.isFinite(nearest) ? decimal > sortableDecimal(String(nearest)) : nearest < 0
  return encodeNumber(isAbove ? nearest : doubleBelow(nearest)) + upperSentinel + encodeString(decimal, bytesMax)
}

function doubleBelow(number: number): number {
  if (number === 0) return -Number.MIN_VALUE
  double.setFloat64(0, number)
  double.setBigUint64(0, double.getBigUint64(0) + (number > 0 ? -1n : 1n))
  return double.getFloat64(0)
}

const encodedNumberBytes = 11

/**
 * Returns the length of an entry's values up to the end of the first that may be truncated, or 0 if none may be. The
 * first `skipped` values do not count. Anything may follow the values.
 */
export function truncatedLength(values: string, skipped: number): number {
  for (let at = 0, count = 0; values[at]! >= lowestValue && values[at]! <= stringType; count++) {
    if (values[at] === numberType) {
      at += encodedNumberBytes
      if (values[at] !== upperSentinel) continue
      at++
    } else if (values[at] !== stringType) {
      at++
      continue
    }
    let bytes = 0
    for (at++; at < values.length && values[at] !== '\x00'; bytes++)
      at += values[at] === '\x01' || values[at] === 'z' ? 2 : 1
    at++
    if (bytes >= stringBytesMax && count >= skipped) return at
  }
  return 0
}

const sevenBitsEach = (word: number) =>
  String.fromCharCode(
    0x80 | (word >>> 28),
    0x80 | ((word >>> 21) & 0x7f),
    0x80 | ((word >>> 14) & 0x7f),
    0x80 | ((word >>> 7) & 0x7f),
    0x80 | (word & 0x7f),
  )

/** Allocates a buffer for the longest possible index key, which is the marker of a long key. */
export const newIndexKey = (): Buffer =>
  Buffer.allocUnsafeSlow(valuesAt + 1 + slotMarkBytes + markedKeyBytesMax + keyHashBytes)

/** The buffer in which entries' keys are composed. */
export const entryKey: Buffer = newIndexKey()

/** Writes an index entry's key, and returns its length. `name` replaces the record's key if that key is too long. */
export function writeIndexKey(target: Buffer, prefix: string, values: string, key: Uint8Array, name = key): number {
  let at = 0
  for (let i = 0; i < prefix.length; i++) target[at++] = prefix.charCodeAt(i)
  for (let i = 0; i < values.length; i++) target[at++] = values.charCodeAt(i)
  at = writeSlotMark(target, at, slotMark(slotOfKey(key, 0, key.length)))
  target.set(name, at)
  return at + name.length
}

/** Returns the key of an index's `lossMarker` in the partition of this slot mark. */
export function lossMarkerKey(number: number, mark: number): Uint8Array {
  const key = Buffer.alloc(valuesAt + lossMarker.length + slotMarkBytes)
  writeSlotMark(key, key.write(indexPrefix(number) + lossMarker, 'latin1'), mark)
  return key
}

/** Returns whether the key `bytes[start, end)` belongs to an index entry. */
export const isIndexKey = (bytes: Uint8Array, start: number, end: number): boolean =>
  hiddenSpaceOf(bytes, start, end) === hiddenSpace.index

const markAt = (indexKey: Uint8Array) => afterSlotMark(indexKey, 0, indexKey.length) - slotMarkBytes

/** Returns the key of the record that an index entry points to, as a view of the entry's key. */
export const recordKeyOf = (indexKey: Uint8Array): Uint8Array => indexKey.subarray(markAt(indexKey) + slotMarkBytes)

export const valuesOf = (indexKey: Uint8Array): string =>
  bufferOf(indexKey, valuesAt, markAt(indexKey)).toString('latin1')
