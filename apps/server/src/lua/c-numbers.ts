/* Number conversions that behave like C on x86-64, so that scripts get the same results as in Redis. */

/** Emulates the C cast `(long long) value`. */
export const toInt64 = (value: number): bigint => (Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n))

/** Emulates the C cast `(unsigned long long) value`. */
export function toUint64(value: number): bigint {
  if (value >= 2 ** 64) return 0n
  return value >= 0 ? BigInt(Math.trunc(value)) : BigInt.asUintN(64, toInt64(value))
}

const powersOfTen = Array.from({ length: 18 }, (_, power) => Number(`1e${power}`))

/** Parses 1 to 15 decimal digits. Returns -1 for any other text. */
export function readDigits(bytes: Uint8Array, start: number, end: number): number {
  if (end === start || end - start > 15) return -1
  let value = 0
  for (let at = start; at < end; at++) {
    const digit = bytes[at]! - 0x30
    if (digit < 0 || digit > 9) return -1
    value = 10 * value + digit
  }
  return value
}

/** Formats a number like C's `printf("%.*g", digits, value)`. */
export function numberText(value: number, digits: number): string {
  if (value > 0 && Number.isSafeInteger(value) && value < powersOfTen[digits]!) return String(value)
  if (Number.isNaN(value)) return 'nan'
  if (value < 0 || Object.is(value, -0)) return `-${numberText(-value, digits)}`
  if (value === Number.POSITIVE_INFINITY) return 'inf'
  if (value === 0) return '0'
  if (digits >= 14 && value >= 0.001 && value < 1e13) {
    // A multiple of 1/256 below 10^6 has at most 14 significant digits, so it needs no rounding.
    if (value < 1e6 && Number.isInteger(256 * value)) return String(value)
    // `toPrecision` differs from C only if the value lies exactly halfway between two roundings. In this range, only a
    // multiple of 2^-24 has few enough digits for that.
    if (!Number.isInteger(2 ** 24 * value)) return value.toPrecision(digits).replace(/\.?0*$/, '')
  }
  // In a rounding tie, C rounds to the even digit, whereas JavaScript rounds up.
  const exact = value.toExponential(100).replace('.', '')
  const roundsDown = /^[02468]50*e/.test(exact.slice(digits - 1))
  const [all, power] = (roundsDown ? exact : value.toExponential(digits - 1).replace('.', '')).split('e')
  const exponent = Number(power)
  const shown = all!.slice(0, digits)
  const withPoint = (text: string, at: number) => `${text.slice(0, at)}.${text.slice(at)}`.replace(/\.?0*$/, '')
  if (exponent < -4 || exponent >= digits)
    return `${withPoint(shown, 1)}e${power![0]}${power!.slice(1).padStart(2, '0')}`
  return exponent < 0 ? withPoint('0'.repeat(-exponent) + shown, 1) : withPoint(shown, exponent + 1)
}

/** Decodes a big-endian integer. Only the last 8 bytes are significant. */
export function integerOf(bytes: Buffer, isSigned: boolean): number {
  const value = BigInt(`0x0${bytes.subarray(-8).toString('hex')}`)
  return Number(isSigned ? BigInt.asIntN(8 * Math.min(bytes.length, 8), value) : value)
}

export const floatOf = (bytes: Buffer): number => (bytes.length === 4 ? bytes.readFloatBE() : bytes.readDoubleBE())
