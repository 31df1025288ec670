// Import `Buffer`, because the global is a getter, and calling it takes a fifth of the time needed to copy a small
// value.

import { Buffer } from 'node:buffer'
import { copyBytes, copyWide, ownedCopy, ownedMemory, SliceCopier, viewOf, wideBytes } from '@caskade/engine'
import type { FoundValue } from '@caskade/engine/internal'
import { unpooledBuffer } from '@caskade/engine/internal'
import { digitsOf, writeDigits } from '../decimal-digits.js'
import { doubleText } from './double-text.js'

/** Initial size of the reply buffer. The buffer shrinks back to this size after a large reply. */
const bufferBytes = 128 * 1024
const keptBytesMax = 8 * bufferBytes

/** Longest value that is copied with `copyWide`. Node's native copy is faster for longer values. */
const wideBytesMax = 256

/** Longest value that is decompressed straight into the reply. The store decodes longer ones faster by itself. */
export const foundBytesMax = 512

/** Longest text that is copied in a loop. `Buffer.write` is faster for longer texts. */
const loopedTextMax = 32

const views = new WeakMap<Uint8Array, DataView>()

/**
 * Returns a cached `DataView` of a large buffer; most values come from a few memtables and mapped tables. Returns
 * `undefined` for a small buffer, where creating a view takes more time than it saves.
 */
function viewOfLong(source: Uint8Array): DataView | undefined {
  if (source.length < bufferBytes) return undefined
  let view = views.get(source)
  if (view === undefined) {
    view = viewOf(source)
    views.set(source, view)
  }
  return view
}

/** Thrown when a reply would exceed the writer's size limit. */
export class ReplyTooLargeError extends Error {
  override readonly name = 'ReplyTooLargeError'

  constructor(bytesMax: number) {
    super(`the reply is larger than ${bytesMax} bytes`)
  }
}

/**
 * Encodes RESP2 and RESP3 replies into a growing buffer.
 *
 * All connections of a `RespServer` share one writer, so it must be empty between event loop callbacks. If a socket
 * still references the bytes, call `release`, which gives the writer a new buffer. Writing a value throws
 * `ReplyTooLargeError` if the buffer would have to grow beyond its limit.
 */
export class ReplyWriter {
  bytes: Buffer = Buffer.allocUnsafeSlow(bufferBytes)
  length = 0
  /** The RESP version of the connection that is being served. */
  protocol: 2 | 3 = 2
  /** Number of error replies so far. */
  errors = 0
  /** The code of the latest error reply, such as `ERR`. */
  errorCode = ''
  /** Whether the replies belong to an EXEC or a script that can still be rolled back: see caskade-limits.ts. */
  canRollBack = false
  readonly #bytesMax: number
  #view = viewOf(this.bytes)
  readonly #copier = new SliceCopier()

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /**
   * Checks, without allocating, that `count` more bytes fit within the limit.
   *
   * @throws ReplyTooLargeError if they do not fit
   */
  checkFits(count: number): void {
    if (this.length + count > this.#bytesMax) throw new ReplyTooLargeError(this.#bytesMax)
  }

  /** Like `checkFits`, and makes room for the bytes and their `framingBytes`, so that the buffer grows only once. */
  expect(count: number, framingBytes: number): void {
    this.checkFits(count)
    this.#reserve(Math.min(count + framingBytes, this.#bytesMax - this.length))
  }

  /** Whether an error reply begins at `start`. */
  hasErrorAt(start: number): boolean {
    return start < this.length && this.bytes[start] === 0x2d
  }

  release(): void {
    this.bytes = Buffer.allocUnsafeSlow(bufferBytes)
    this.#view = viewOf(this.bytes)
    this.clear()
  }

  /** Empties the buffer, and replaces it if it has grown large. Call after the bytes have been sent. */
  clear(): void {
    this.length = 0
    if (this.bytes.length > keptBytesMax) this.release()
  }

  /** Copies all bytes to `target`, whose `DataView` is `view`. May overwrite up to `wideBytes` bytes after the copy. */
  copyTo(target: Buffer, view: DataView, at: number): void {
    if (this.length > wideBytesMax) copyBytes(this.bytes, 0, this.length, target, at)
    else copyWide(this.#view, this.bytes.length, 0, this.length, view, at)
  }

  /** Removes the bytes from `start` on, and returns a copy of them. */
  cut(start: number): Uint8Array {
    const size = this.length - start
    this.length = start
    if (size > wideBytesMax) return ownedCopy(this.bytes, start, start + size)
    const at = ownedMemory.reserve(size)
    copyWide(this.#view, this.bytes.length, start, start + size, ownedMemory.view, at)
    return ownedMemory.take(at, size)
  }

  /** Like `cut(0)`, but gives a large buffer away instead of copying it. */
  take(): Uint8Array {
    if (this.length <= keptBytesMax) return this.cut(0)
    const bytes = this.bytes.subarray(0, this.length)
    this.release()
    return bytes
  }

  /** Appends an encoded reply regardless of the size limit, because its command has already committed. */
  rawUnlimited(bytes: Uint8Array): void {
    this.#reserveUnlimited(bytes.length)
    this.raw(bytes)
  }

  #reserve(count: number): void {
    const needed = this.length + count
    if (needed > this.bytes.length) this.#grow(needed, this.#bytesMax)
  }

  /**
   * Reserves space regardless of the size limit. Short replies, such as `+OK`, integers and errors, must never fail for
   * lack of space, because their command may already have changed data.
   */
  #reserveUnlimited(count: number): void {
    const needed = this.length + count
    if (needed > this.bytes.length) this.#grow(needed, Number.POSITIVE_INFINITY)
  }

  #grow(needed: number, bytesMax: number): void {
    if (needed > bytesMax) throw new ReplyTooLargeError(bytesMax)
    const larger = unpooledBuffer(Math.max(needed, Math.min(this.#bytesMax, 2 * this.bytes.length)))
    this.bytes.copy(larger, 0, 0, this.length)
    this.bytes = larger
    this.#view = viewOf(larger)
  }

  #latin1(text: string): void {
    this.#reserve(text.length)
    this.#append(text)
  }

  #append(text: string): void {
    const { bytes, length } = this
    if (text.length > loopedTextMax) bytes.write(text, length, 'latin1')
    else for (let i = 0; i < text.length; i++) bytes[length + i] = text.charCodeAt(i)
    this.length = length + text.length
  }

  /** Appends a short reply, such as a status, an integer, a null or an error, regardless of the size limit. */
  #short(text: string): void {
    this.#reserveUnlimited(text.length)
    this.#append(text)
  }

  /** Writes the type byte, an integer in [0, 2^31) and CRLF. */
  #header(type: number, value: number): void {
    this.#reserveUnlimited(16)
    const { bytes } = this
    let at = this.length
    bytes[at++] = type
    if (value < 10) {
      bytes[at++] = 48 + value
    } else {
      let digits = 2
      for (let bound = 100; value >= bound; bound *= 10) digits++
      let rest = value
      for (let i = at + digits - 1; i >= at; i--) {
        const next = (rest / 10) | 0
        bytes[i] = 48 + rest - next * 10
        rest = next
      }
      at += digits
    }
    bytes[at] = 13
    bytes[at + 1] = 10
    this.length = at + 2
  }

  /** Appends encoded replies regardless of the size limit, which was enforced when they were encoded. */
  raw(replies: Uint8Array): void {
    this.#reserveUnlimited(replies.length)
    this.bytes.set(replies, this.length)
    this.length += replies.length
  }

  /** Like `raw`, for `source[start, end)`. */
  rawSlice(source: Uint8Array, start: number, end: number): void {
    this.#reserveUnlimited(end - start)
    this.#copier.copy(source, start, end, this.bytes, this.#view, this.length)
    this.length += end - start
  }

  ok(): void {
    this.#reserveUnlimited(5)
    const { bytes, length } = this
    bytes[length] = 43
    bytes[length + 1] = 79
    bytes[length + 2] = 75
    bytes[length + 3] = 13
    bytes[length + 4] = 10
    this.length = length + 5
  }

  simple(text: string): void {
    this.#short(`+${text}\r\n`)
  }

  integer(value: number | bigint): void {
    if (typeof value === 'number' && value >= 0 && value < 0x7fffffff) this.#header(58, value)
    else this.#short(`:${value}\r\n`)
  }

  bulk(source: Uint8Array, start: number, end: number): void {
    const size = end - start
    this.#header(36, size)
    this.#reserve(size + 2)
    const { bytes, length } = this
    const view = size <= wideBytesMax && length + size + wideBytes <= bytes.length ? viewOfLong(source) : undefined
    if (view === undefined) this.#copier.copy(source, start, end, bytes, this.#view, length)
    else copyWide(view, source.length, start, end, this.#view, length)
    bytes[length + size] = 13
    bytes[length + size + 1] = 10
    this.length = length + size + 2
  }

  /** Like `bulk`, for a source that already has a `DataView`. */
  bulkIn(source: { readonly bytes: Uint8Array; readonly view: DataView }, start: number, end: number): void {
    const size = end - start
    if (size > wideBytesMax || this.length + 2 * wideBytesMax > this.bytes.length)
      return void this.bulk(source.bytes, start, end)
    this.#header(36, size)
    const { length } = this
    copyWide(source.view, source.bytes.length, start, end, this.#view, length)
    this.#view.setUint16(length + size, 0x0d0a)
    this.length = length + size + 2
  }

  /** Whether `bulkFound` can write a value of up to `foundBytesMax` without growing the buffer. */
  get hasRoomForFound(): boolean {
    return this.length + 2 * foundBytesMax <= this.bytes.length
  }

  /** Decompresses a value into a bulk string, if `hasRoomForFound`. Writes nothing and returns false if it is malformed. */
  bulkFound(value: FoundValue): boolean {
    const { size } = value
    const start = this.length
    this.#header(36, size)
    const { length } = this
    this.length = start
    if (!value.copyTo(this.#view, length)) return false
    this.#view.setUint16(length + size, 0x0d0a)
    this.length = length + size + 2
    return true
  }

  /** Writes a bulk string with one non-negative safe integer, or with two joined by a dash, as in a stream id. */
  bulkNumbers(first: number, second = -1): void {
    const digits = digitsOf(first)
    const size = second < 0 ? digits : digits + 1 + digitsOf(second)
    this.#header(36, size)
    this.#reserve(size + 2)
    const { bytes, length } = this
    writeDigits(bytes, length, length + digits, first)
    bytes[length + digits] = 45
    if (second >= 0) writeDigits(bytes, length + digits + 1, length + size, second)
    this.#view.setUint16(length + size, 0x0d0a)
    this.length = length + size + 2
  }

  bulkBytes(value: Uint8Array): void {
    this.bulk(value, 0, value.length)
  }

  /** Writes `text` as a latin1 bulk string. */
  bulkText(text: string): void {
    this.#header(36, text.length)
    this.#latin1(text)
    this.#latin1('\r\n')
  }

  double(value: number): void {
    if (this.protocol === 3) this.#latin1(`,${doubleText(value)}\r\n`)
    else if (value > 0 && Number.isSafeInteger(value)) this.bulkNumbers(value)
    else this.bulkText(doubleText(value))
  }

  /** Writes the null reply for a missing value. */
  null(): void {
    this.#short(this.protocol === 3 ? '_\r\n' : '$-1\r\n')
  }

  /** Writes the null reply that replaces an array, as after an aborted EXEC or a blocking command's timeout. */
  nullArray(): void {
    this.#short(this.protocol === 3 ? '_\r\n' : '*-1\r\n')
  }

  array(count: number): void {
    this.#header(42, count)
  }

  /** Begins a RESP3 push message, which clients can distinguish from replies. In RESP2, begins an array. */
  push(count: number): void {
    this.#header(this.protocol === 3 ? 62 : 42, count)
  }

  /** Begins a map of `count` pairs. In RESP2, begins a flat array. */
  map(count: number): void {
    if (this.protocol === 3) this.#header(37, count)
    else this.#header(42, 2 * count)
  }

  set(count: number): void {
    this.#header(this.protocol === 3 ? 126 : 42, count)
  }

  /** Inserts a set header before the `count` elements that were written from offset `start`. */
  setFrom(start: number, count: number): void {
    const end = this.length
    this.set(count)
    const header = this.bytes.toString('latin1', end, this.length)
    this.bytes.copyWithin(start + header.length, start, end)
    this.bytes.write(header, start, 'latin1')
  }

  /** Writes `text` in latin1, as a verbatim string in RESP3 and as a bulk string in RESP2. */
  verbatim(text: string): void {
    if (this.protocol === 3) {
      this.#header(61, text.length + 4)
      this.#latin1(`txt:${text}\r\n`)
    } else {
      this.bulkText(text)
    }
  }

  /**
   * Writes an error reply. `message` begins with a code such as `ERR`. Line breaks become spaces, because the message
   * may contain client input, which must not look like another reply (CVE-2025-67733).
   */
  error(message: string): void {
    this.errors++
    const space = message.indexOf(' ')
    this.errorCode = space < 0 ? message : message.slice(0, space)
    this.#short(`-${message.replace(/[\r\n]/g, ' ')}\r\n`)
  }
}
