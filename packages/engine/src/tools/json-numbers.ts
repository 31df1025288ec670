// JSON numbers have any number of digits, and a JavaScript number about 16. This file keeps the others.

import { textOf } from '../bytes/utf8-text.js'
import { describeValue } from './argument-types.js'

const numberPattern = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([-+]?\d+))?$/
const integerPattern = /^-?\d+$/
/** A JSON number that is shorter than this, and has no exponent of three digits, is always a double. */
const longLength = 16
/** Printing a double with so many digits identifies it. */
const doubleDigitsMax = 17

/**
 * A JSON number with a fraction or an exponent that a JavaScript number would change, such as
 * `0.12345678901234567890123`. It computes like the nearest number, and is written back with all its digits, also by
 * `JSON.stringify`.
 *
 * @example
 * ```ts
 * import { ExactNumber } from 'caskade'
 *
 * const price = new ExactNumber('0.12345678901234567890123')
 * console.log(JSON.stringify({ price }), price.toFixed(2))
 * ```
 */
export class ExactNumber extends Number {
  /** The number as JSON, with all its digits. */
  readonly text: string

  /** @throws `TypeError` unless `text` is a JSON number. */
  constructor(text: string) {
    super(text)
    if (typeof text !== 'string' || !numberPattern.test(text))
      throw new TypeError(`an ExactNumber needs the text of a JSON number, such as "0.1", got ${describeValue(text)}`)
    this.text = text
  }

  /** Returns all digits, or those of the nearest number in another `radix` than 10. */
  override toString(radix = 10): string {
    return radix === 10 ? this.text : super.toString(radix)
  }

  /** Makes `JSON.stringify` write all digits. */
  toJSON(): unknown {
    return JSON.rawJSON(this.text)
  }
}

const exponentDigits = 16
const exponentMax = 1e15
const inverted = (digits: string): string => digits.replace(/\d/g, (digit) => String(9 - Number(digit)))

/**
 * Rewrites a JSON number so that the results sort like the numbers, and are equal only for equal numbers: a sign, the
 * exponent with a fixed width, and the significant digits.
 */
export function sortableDecimal(text: string): string {
  const [, sign, whole, fraction = '', exponent = '0'] = numberPattern.exec(text)!
  const all = whole + fraction
  const first = all.search(/[1-9]/)
  if (first < 0) return '1'
  let end = all.length
  while (all[end - 1] === '0') end--
  const power = Math.max(-exponentMax, Math.min(exponentMax, Number(exponent) + whole!.length - first))
  const magnitude = String(power + exponentMax).padStart(exponentDigits, '0') + all.slice(first, end)
  // The colon follows all digits, so that -1.5 sorts after -1.55.
  return sign === '' ? `2${magnitude}` : `0${inverted(magnitude)}:`
}

/**
 * Returns whether a JSON number stands for `nearest`, the double that it parses to. That includes a fraction that
 * merely prints this double with 17 digits, as C prints 0.1 as 0.10000000000000001.
 */
export function isDouble(text: string, nearest: number): boolean {
  const size = Math.abs(nearest)
  if (text.length < longLength && size > 1e-300 && size < 1e300) return true
  if (size === Number.POSITIVE_INFINITY) return false
  const printed = String(nearest)
  if (printed === text) return true
  const decimal = sortableDecimal(text)
  if (decimal === sortableDecimal(printed)) return true
  if (integerPattern.test(text)) return false
  const digits = decimal.length - exponentDigits - (text[0] === '-' ? 2 : 1)
  return digits <= doubleDigitsMax && decimal === sortableDecimal(nearest.toPrecision(digits))
}

/** Returns the value of a JSON number, in a type that writes it back unchanged. */
export function exactValueOf(text: string, nearest: number = Number(text)): number | bigint | ExactNumber {
  if (text.length >= longLength && integerPattern.test(text)) return String(nearest) === text ? nearest : BigInt(text)
  return isDouble(text, nearest) ? nearest : new ExactNumber(text)
}

export const isJsonNumber = (text: string): boolean => numberPattern.test(text)

/** By byte: 1 for a digit, and 2 for another character of a number. */
const numberBytes = Uint8Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte)
  return /\d/.test(character) ? 1 : /[-+.eE]/.test(character) ? 2 : 0
})
/** The length of `1e400`, the shortest kind of number that is no double. */
const stride = 5

/** Returns whether the JSON may have a number that `JSON.parse` would change. It may mistake part of a string for one. */
function mayHaveLongNumber(bytes: Uint8Array, start: number, end: number): boolean {
  // Each such number includes one of the bytes that this loop samples.
  for (let at = start + stride - 1; at < end; at += stride) {
    if (numberBytes[bytes[at]!] === 0) continue
    let from = at
    while (from > start && numberBytes[bytes[from - 1]!] !== 0) from--
    while (at < end && numberBytes[bytes[at]!] !== 0) at++
    if (at - from < stride || (at - from < longLength && !hasLongExponent(bytes, from, at))) continue
    // A number follows white space, a comma, a colon or a bracket. This excludes most parts of strings, such as UUIDs.
    const before = from === start ? 0x20 : bytes[from - 1]!
    if (before > 0x20 && before !== 0x2c && before !== 0x3a && before !== 0x5b) continue
    const text = textOf(bytes, from, at)
    const nearest = Number(text)
    if (String(nearest) !== text && isJsonNumber(text) && typeof exactValueOf(text, nearest) !== 'number') return true
  }
  return false
}

function hasLongExponent(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start + 1; at < end - 3; at++) if ((bytes[at]! | 0x20) === 0x65) return true
  return false
}

const reviveNumber = (_name: string, value: unknown, { source }: { source?: string }): unknown =>
  typeof value === 'number' ? exactValueOf(source!, value) : value

/** Like `JSON.parse`, but a number that a double would change becomes a `BigInt` or an `ExactNumber`. */
export function parseJson(bytes: Uint8Array, start = 0, end: number = bytes.length): unknown {
  const text = textOf(bytes, start, end)
  return mayHaveLongNumber(bytes, start, end) ? JSON.parse(text, reviveNumber) : JSON.parse(text)
}

/** Reads the holder's own value, because many programs give `BigInt` a `toJSON` that returns a string. */
function replaceBigInt(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const own = this[name]
  return typeof own === 'bigint' ? JSON.rawJSON(String(own)) : value
}

/** Like `JSON.stringify`, but slower, and writes a `BigInt` as a number. */
export const stringifyJson = (value: unknown): string => JSON.stringify(value, replaceBigInt)
