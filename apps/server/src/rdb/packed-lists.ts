import { backLengthBytes, RdbError } from './rdb-format.js'

/*
 * Decoders for the compact encodings in which Redis packs a small collection into one string. Integer elements are
 * returned as decimal text.
 */

export type Unpack = (bytes: Buffer) => Iterable<Buffer>

const end = 255
const digits = (value: number | bigint) => Buffer.from(`${value}`)

class Cursor {
  at = 0
  readonly #bytes: Buffer

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  take(length: number): Buffer {
    this.at += length
    if (this.at > this.#bytes.length) throw damaged()
    return this.#bytes.subarray(this.at - length, this.at)
  }

  byte(): number {
    return this.#bytes[this.at++] ?? this.take(1)[0]!
  }

  u32(): number {
    return this.take(4).readUInt32LE()
  }

  integer(width: number): Buffer {
    return digits(width === 8 ? this.take(8).readBigInt64LE() : this.take(width).readIntLE(0, width))
  }

  /**
   * Checks that all bytes were consumed, and that `count` matches the element count in the header. A `headerCount` of
   * 65,535 means unknown.
   */
  finish(headerCount: number, count: number): void {
    if (this.at !== this.#bytes.length || (headerCount !== count && headerCount !== 0xffff)) throw damaged()
  }
}

const damaged = () => new RdbError('a listpack or ziplist is damaged')

function listpackElement(cursor: Cursor, first: number): Buffer {
  if (first < 0x80) return digits(first)
  if (first < 0xc0) return cursor.take(first & 0x3f)
  if (first < 0xe0) return digits(((((first & 0x1f) << 8) | cursor.byte()) << 19) >> 19)
  if (first < 0xf0) return cursor.take(((first & 0x0f) << 8) | cursor.byte())
  if (first === 0xf0) return cursor.take(cursor.u32())
  if (first > 0xf4) throw damaged()
  return cursor.integer([2, 3, 4, 8][first - 0xf1]!)
}

export const listpack: Unpack = function* (bytes) {
  const cursor = new Cursor(bytes)
  if (cursor.u32() !== bytes.length) throw damaged()
  const headerCount = cursor.take(2).readUInt16LE()
  let count = 0
  for (let start = cursor.at, first = cursor.byte(); first !== end; start = cursor.at, first = cursor.byte(), count++) {
    const element = listpackElement(cursor, first)
    const backBytes = backLengthBytes(cursor.at - start)
    // Each listpack entry ends with its own length, in `backBytes` bytes. Valkey 9.1 uses one byte fewer for an entry
    // of exactly 2¹⁴ - 1 or 2²¹ - 1 bytes, because it omits the leading zero byte that Redis writes.
    const isShorter = backLengthBytes(cursor.at - start - 1) < backBytes && backBytes > 2 && bytes[cursor.at] !== 0
    cursor.take(backBytes - Number(isShorter))
    yield element
  }
  cursor.finish(headerCount, count)
}

const ziplistWidths: Record<number, number> = { 192: 2, 208: 4, 224: 8, 240: 3, 254: 1 }

function ziplistElement(cursor: Cursor, first: number): Buffer {
  if (first < 0x40) return cursor.take(first)
  if (first < 0x80) return cursor.take(((first & 0x3f) << 8) | cursor.byte())
  if (first === 0x80) return cursor.take(cursor.take(4).readUInt32BE())
  if (first > 0xf0 && first < 0xfe) return digits(first - 0xf1)
  if (ziplistWidths[first] === undefined) throw damaged()
  return cursor.integer(ziplistWidths[first])
}

export const ziplist: Unpack = function* (bytes) {
  const cursor = new Cursor(bytes)
  if (cursor.u32() !== bytes.length) throw damaged()
  const headerCount = cursor.take(6).readUInt16LE(4)
  let count = 0
  // Each entry begins with the length of the previous entry.
  for (let before = cursor.byte(); before !== end; before = cursor.byte(), count++) {
    if (before === 254) cursor.take(4)
    yield ziplistElement(cursor, cursor.byte())
  }
  cursor.finish(headerCount, count)
}

export const intset: Unpack = function* (bytes) {
  const cursor = new Cursor(bytes)
  const [width, count] = [cursor.u32(), cursor.u32()]
  if (![2, 4, 8].includes(width) || width * count !== bytes.length - 8) throw damaged()
  for (let i = 0; i < count; i++) yield cursor.integer(width)
}

/** Decodes a zipmap, the compact hash encoding of Redis before 2.6. */
export const zipmap: Unpack = function* (bytes) {
  const cursor = new Cursor(bytes)
  const lengthOf = (first: number) => (first < 254 ? first : cursor.u32())
  cursor.byte()
  for (let first = cursor.byte(); first !== end; first = cursor.byte()) {
    yield cursor.take(lengthOf(first))
    const [length, unused] = [lengthOf(cursor.byte()), cursor.byte()]
    yield cursor.take(length)
    cursor.take(unused)
  }
  cursor.finish(0, 0)
}
