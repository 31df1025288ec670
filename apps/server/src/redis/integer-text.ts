const int64Max = 2n ** 63n - 1n
const int64Min = -(2n ** 63n)

/**
 * Parses the 64-bit integer in `bytes[start, end)`, or returns NaN. As in Redis, a plus sign, spaces and leading zeros
 * are invalid. Above 2^53, the result is the nearest double.
 */
export function readInteger(bytes: Uint8Array, start: number, end: number): number {
  const length = end - start
  if (length === 0 || length > 20) return Number.NaN
  let at = start
  const negative = bytes[at] === 45
  if (negative) at++
  const first = at < end ? bytes[at]! : 0
  if (first === 48) return length === 1 ? 0 : Number.NaN
  if (first < 49 || first > 57) return Number.NaN
  let value = 0
  for (; at < end; at++) {
    const digit = bytes[at]! - 48
    if (digit < 0 || digit > 9) return Number.NaN
    value = value * 10 + digit
  }
  if (value <= Number.MAX_SAFE_INTEGER) return negative ? -value : value
  const exact = BigInt(Buffer.from(bytes.buffer, bytes.byteOffset + start, length).toString('latin1'))
  return exact > int64Max || exact < int64Min ? Number.NaN : Number(exact)
}

/** Returns the exact value of an integer that `readInteger` has accepted. */
export function readInteger64(bytes: Uint8Array, start: number, end: number): bigint {
  return BigInt(Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1'))
}

export const fitsInteger64 = (value: bigint): boolean => value >= int64Min && value <= int64Max
