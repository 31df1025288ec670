// Size limits that reject an oversized record early, because converting it to a write copies it several times.
import { RecordError } from './line-writes.js'

/** Allowance for a record's key and its other members besides the value. */
export const recordOverheadBytes: number = 1 << 20

/**
 * Returns the maximum length of one record in an import file, ignoring whitespace and JSON escapes. A value can be up
 * to 1.5 times as long in the file, due to base64 or to the apostrophes that a CSV export adds for spreadsheets.
 */
export const recordTextBytesMax = (valueBytesMax: number): number =>
  Math.ceil(1.5 * Math.max(valueBytesMax, 4 << 20)) + recordOverheadBytes

/**
 * Returns the maximum length in an import file of a record with siblings (concurrent values). The 24 MiB allow for 4
 * MiB of siblings from each of up to five replicas, plus the latest value, which appears twice on the record's line.
 */
export const siblingsTextBytesMax = (valueBytesMax: number): number =>
  recordTextBytesMax(Math.max(valueBytesMax, 24 << 20))

/**
 * Returns the offset at which JSON exceeds `lengthMax`, or `undefined` if it fits. Whitespace between tokens does not
 * count, and an escape counts as 1.
 */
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
    `${what} is too long: a value must have at most ${valueBytesMax} bytes, which the setting ` +
      'value-bytes-max changes (CASKADE_TOO_LARGE)',
  )
