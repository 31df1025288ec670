import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { readInteger } from '../../integer-text.js'

/*
 * Argument parsers for collection commands. An invalid argument throws a `RangeError`, whose message becomes the ERR
 * reply.
 */

export const syntaxError = (): RangeError => new RangeError('syntax error')

/** Parses a 64-bit integer. Values beyond 2^53 are rounded to the nearest double. */
export function integerAt(
  args: CommandArguments,
  index: number,
  message = 'value is not an integer or out of range',
): number {
  const value = readInteger(args.bytes, args.start(index), args.end(index))
  if (Number.isNaN(value)) throw new RangeError(message)
  return value
}

export function integerAtLeast(min: number, args: CommandArguments, index: number, message: string): number {
  const value = integerAt(args, index, message)
  if (value < min) throw new RangeError(message)
  return value
}

export const countAt = (args: CommandArguments, index: number): number =>
  integerAtLeast(0, args, index, 'value is out of range, must be positive')

/** Parses a count whose sign selects a mode. Rejects -2^63, which cannot be negated in 64 bits. */
export function signedCountAt(args: CommandArguments, index: number): number {
  if (args.is(index, '-9223372036854775808'))
    throw new RangeError('value is out of range, value must between -9223372036854775807 and 9223372036854775807')
  return integerAt(args, index)
}

const decimal = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i
const hexadecimal = /^([+-]?)0x(?=\.?[\da-f])([\da-f]*)\.?([\da-f]*)(?:p([+-]?\d+))?$/i

/** Parses a double like C's `strtod`. Returns NaN unless the entire text is one number. */
export function readDouble(text: string): number {
  if (decimal.test(text)) return Number(text)
  if (/^[+-]?inf(inity)?$/i.test(text)) return text[0] === '-' ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY
  const [, sign, whole, fraction, power = '0'] = hexadecimal.exec(text) ?? []
  if (fraction === undefined) return Number.NaN
  return Number(`${sign}1`) * Number(`0x${whole}${fraction}`) * 2 ** (Number(power) - 4 * fraction.length)
}

const powersOfTen = Array.from({ length: 16 }, (_, power) => Number(`1e${power}`))

/**
 * Fast path for unsigned decimals of up to 15 characters. Dividing the digits by a power of ten rounds exactly like
 * `strtod`. Returns NaN for any other text.
 */
export function readShortDecimal(bytes: Uint8Array, start: number, end: number): number {
  if (start === end || end - start > 15) return Number.NaN
  let digits = 0
  let decimals = 0
  for (let at = start; at < end; at++) {
    const digit = bytes[at]! - 48
    if (digit >= 0 && digit <= 9) digits = 10 * digits + digit
    else if (bytes[at] === 46 && decimals === 0 && at + 1 < end) decimals = end - at - 1
    else return Number.NaN
  }
  return digits / powersOfTen[decimals]!
}

export function doubleAt(args: CommandArguments, index: number, message = 'value is not a valid float'): number {
  const short = readShortDecimal(args.bytes, args.start(index), args.end(index))
  if (!Number.isNaN(short)) return short
  const integer = readInteger(args.bytes, args.start(index), args.end(index))
  if (Number.isSafeInteger(integer)) return integer
  const text = args.text(index)
  const value = readDouble(text)
  const isOutOfRange = Number.isFinite(value) ? value === 0 && /^[^ex]*[1-9]/i.test(text) : !/inf/i.test(text)
  if (Number.isNaN(value) || isOutOfRange) throw new RangeError(message)
  return value
}

/** Parses a blocking command's timeout in seconds, and returns milliseconds. A timeout of 0 becomes infinity. */
export function timeoutAt(args: CommandArguments, index: number): number {
  const ms = Math.ceil(1000 * doubleAt(args, index, 'timeout is not a float or out of range'))
  if (ms < 0) throw new RangeError('timeout is negative')
  if (ms >= 2 ** 63) throw new RangeError('timeout is out of range')
  return ms || Number.POSITIVE_INFINITY
}

/** Returns the lower-case word that the argument matches, or throws a syntax error. */
export function choiceAt<Word extends string>(args: CommandArguments, index: number, ...words: Word[]): Word {
  const word = words.find((each) => args.is(index, each))
  if (word === undefined) throw syntaxError()
  return word
}

export interface Ranks {
  readonly rank: number
  readonly count: number
}

/** Converts the inclusive indexes `first` and `last` to a rank and a count. Negative indexes count from the end. */
export function ranksOf(first: number, last: number, size: number): Ranks {
  const rank = Math.min(size, Math.max(0, first < 0 ? size + first : first))
  return { rank, count: Math.max(0, Math.min(size - 1, last < 0 ? size + last : last) - rank + 1) }
}

export interface MultiPop<Side> {
  /** Indexes of the key arguments. */
  readonly keys: number[]
  readonly side: Side
  readonly count: number
}

/** Parses the arguments of LMPOP or ZMPOP, starting at the key count in argument `index`. */
export function multiPopAt<Side extends string>(
  args: CommandArguments,
  index: number,
  ...sides: Side[]
): MultiPop<Side> {
  const keyCount = integerAtLeast(1, args, index, 'numkeys should be greater than 0')
  const sideAt = index + keyCount + 1
  if (sideAt >= args.count) throw syntaxError()
  const side = choiceAt(args, sideAt, ...sides)
  const hasCount = sideAt + 2 < args.count && args.is(sideAt + 1, 'count')
  const count = hasCount ? integerAtLeast(1, args, sideAt + 2, 'count should be greater than 0') : 1
  if (args.count > sideAt + (hasCount ? 3 : 1)) throw syntaxError()
  return { keys: indexesFrom(index + 1, keyCount), side, count }
}

export function indexesFrom(first: number, count: number): number[] {
  const indexes: number[] = []
  for (let i = 0; i < count; i++) indexes.push(first + i)
  return indexes
}

/**
 * Parses the LIMIT option of SINTERCARD or ZINTERCARD, starting at argument `index`. Returns infinity if the limit is
 * absent or 0.
 */
export function limitFrom(args: CommandArguments, index: number): number {
  let limit = 0
  for (let i = index; i < args.count; i += 2) {
    if (!args.is(i, 'limit') || i + 1 === args.count) throw syntaxError()
    limit = integerAtLeast(0, args, i + 1, "LIMIT can't be negative")
  }
  return limit || Number.POSITIVE_INFINITY
}
