// Turning a record into a write copies it several times. One that is surely too long is refused before that.
import { RecordError } from './line-writes.js'

/** For the key and the other members of a record. */
export const recordOverheadBytes: number = 1 << 20

/**
 * No record is longer, apart from blanks and escapes. Base64 or the apostrophes of an export add at most half to a value.
 */
export const recordTextBytesMax = (valueBytesMax: number): number =>
  Math.ceil(1.5 * Math.max(valueBytesMax, 4 << 20)) + recordOverheadBytes

/** The same for a record with siblings. Each of five replicas can accept 4 MiB, and the line repeats the latest value. */
export const siblingsTextBytesMax = (valueBytesMax: number): number =>
  recordTextBytesMax(Math.max(valueBytesMax, 24 << 20))

/** Where JSON gets longer than `lengthMax`, if it does. Blanks between tokens do not count, and an escape counts as 1. */
export function offsetBeyond(json: Buffer | string, lengthMax: number): number | undefined {
  if (json.length <= lengthMax) return undefined
  const codeAt = typeof json === 'string' ? (at: number) => json.charCodeAt(at) : (at: number) => json[at]!
  let length = 0
  for (let at = 0, isInString = false; at < json.length; at++) {
    const code = codeAt(at)
    if ((isInString || code > 0x20) && ++length > lengthMax) return at
    if (code === 0x22) isInString = !isInString
    else if (code === 0x5c) at += codeAt(at + 1) === 0x75 ? 5 : 1
  }
  return undefined
}

export const tooLargeError = (at: number, what: string, valueBytesMax: number): RecordError =>
  new RecordError(
    at,
    `${what} is too long: a value has at most ${valueBytesMax} bytes, by the setting value-bytes-max (CASKADE_TOO_LARGE)`,
  )
