import { Buffer } from 'node:buffer'

/** The server has sent bytes that are not valid RESP. */
export class ProtocolError extends Error {}

/** Maximum length of a bulk string. A longer announced length is treated as a protocol error. */
export const replyBytesMax = 256 * 1024 * 1024

export const respSimple = 43 // +
export const respError = 45 // -
export const respBulk = 36 // $
export const respArray = 42 // *
export const respNull = 95 // _
export const respInteger = 58 // :
const respMap = 37 // %

/**
 * The four forms that can follow a type byte: a line, length-prefixed bytes, an integer, or a count followed by its
 * elements.
 */
const line = 1
const bytesWithLength = 2
const integer = 3
const aggregate = 4
const forms = new Uint8Array(256)
for (const type of Buffer.from('+-_,#(')) forms[type] = line
for (const type of Buffer.from('$=!')) forms[type] = bytesWithLength
for (const type of Buffer.from('*~>%')) forms[type] = aggregate
forms[respInteger] = integer

/** A zero-copy parser for RESP2 and RESP3. After `next`, the fields describe the value that was parsed. */
export class RespReader {
  type = 0
  /** The value's text or bytes are `bytes[start, end)`. For null, `start` is -1. */
  start = 0
  end = 0
  /** The value of an integer, or the length of an array, set or map. For a null array, it is -1. */
  integer = 0
  /** Number of nested values that follow this one. Read each with `next`. */
  elements = 0

  /** Parses one value without its elements. Returns the offset after it, or -1 if `bytes[at, end)` is incomplete. */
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
    if (form === 0) throw new ProtocolError(`the reply begins with the unexpected byte ${type}: is this a RESP port?`)
    let sign = 1
    let number = 0
    for (; ; position++) {
      if (position >= end) return -1
      const byte = bytes[position]!
      if (byte === 13) break
      if (byte === 45) sign = -1
      else if (byte >= 48 && byte <= 57) number = number * 10 + byte - 48
      else throw new ProtocolError(`invalid byte ${byte} in a RESP number`)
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
    if (number > replyBytesMax) throw new ProtocolError(`invalid bulk string length of ${number} bytes`)
    this.start = position
    this.end = position + number
    return this.end + 2 <= end ? this.end + 2 : -1
  }

  /** Skips one value with all its elements. Returns the offset after them, or -1 if `bytes[at, end)` is incomplete. */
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
