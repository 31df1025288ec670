import { Buffer } from 'node:buffer'

/** The bytes from a server are no reply. */
export class ProtocolError extends Error {}

/** A server that announces a longer reply does not speak this protocol. */
export const replyBytesMax = 256 * 1024 * 1024

export const respSimple = 43 // +
export const respError = 45 // -
export const respBulk = 36 // $
export const respArray = 42 // *
export const respNull = 95 // _
export const respInteger = 58 // :
const respMap = 37 // %

/** What follows the type byte: a line, a length and as many bytes, an integer, or a count and as many values. */
const line = 1
const bytesWithLength = 2
const integer = 3
const aggregate = 4
const forms = new Uint8Array(256)
for (const type of Buffer.from('+-_,#(')) forms[type] = line
for (const type of Buffer.from('$=!')) forms[type] = bytesWithLength
for (const type of Buffer.from('*~>%')) forms[type] = aggregate
forms[respInteger] = integer

/** Reads RESP2 and RESP3 values where they were received. After `next`, the fields describe the value. */
export class RespReader {
  type = 0
  /** A string, an error, or the text of another value is `bytes[start, end)`; -1 for null. */
  start = 0
  end = 0
  /** Value of an integer; length of an array, set or map, -1 for null. */
  integer = 0
  /** Values that follow and belong to this one: read each with `next`. */
  elements = 0

  /** Returns the position after the value, its elements not included, or -1 when `bytes[at, end)` ends before it. */
  next(bytes: Buffer, at: number, end: number): number {
    if (at >= end) return -1
    const type = bytes[at]!
    const form = forms[type]!
    this.type = type
    this.elements = 0
    let position = at + 1
    if (form === line) {
      const lineEnd = bytes.indexOf(13, position)
      if (lineEnd < 0 || lineEnd + 2 > end) return -1
      this.start = type === respNull ? -1 : position
      this.end = lineEnd
      return lineEnd + 2
    }
    if (form === 0) throw new ProtocolError(`a reply that begins with byte ${type}; is this a RESP port?`)
    let sign = 1
    let number = 0
    for (; ; position++) {
      if (position >= end) return -1
      const byte = bytes[position]!
      if (byte === 13) break
      if (byte === 45) sign = -1
      else if (byte >= 48 && byte <= 57) number = number * 10 + byte - 48
      else throw new ProtocolError(`byte ${byte} in a RESP number`)
    }
    position += 2
    if (position > end) return -1
    this.integer = sign * number
    if (form !== bytesWithLength) {
      if (form === aggregate && sign > 0) this.elements = type === respMap ? 2 * number : number
      return position
    }
    if (sign < 0) {
      this.start = -1
      return position
    }
    if (number > replyBytesMax) throw new ProtocolError(`a bulk string of ${number} bytes`)
    this.start = position
    this.end = position + number
    return this.end + 2 <= end ? this.end + 2 : -1
  }

  /** As `next`, but returns the position after the value and all its elements. */
  skip(bytes: Buffer, at: number, end: number): number {
    let position = at
    for (let left = 1; left > 0; left--) {
      position = this.next(bytes, position, end)
      if (position < 0) return -1
      left += this.elements
    }
    return position
  }
}
