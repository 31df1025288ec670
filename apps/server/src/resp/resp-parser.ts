import { CommandArguments } from '../keyspace/command-arguments.js'
import { splitInline } from './inline-arguments.js'

/** Maximum length of an inline command or a length line, as in Redis. */
const lineBytesMax = 64 * 1024
/** Redis's own limit on the length of an argument. */
const redisBulkBytesMax = 512 * 1024 * 1024
/** Limits before authentication, as in Redis. They are enough for AUTH and HELLO. */
const unauthenticatedArgumentsMax = 10
const unauthenticatedBulkBytesMax = 16_384

export interface ParserLimits {
  argumentsMax: number
  /** Maximum length of an argument. */
  bulkBytesMax: number
  /**
   * Whether the command that begins with `args` may have an argument of this `length`, although it exceeds
   * `bulkBytesMax`.
   */
  allowsLong?: (args: CommandArguments, length: number) => boolean
}

/**
 * - `command`: a complete command is in `args`.
 * - `more`: more bytes are needed.
 * - `broken`: the stream is unusable, and `error` gives the reason.
 */
export type ParseResult = 'command' | 'more' | 'broken'

const crMissing = -1
const notNumber = -2

/**
 * Incremental, zero-copy parser for RESP commands. Each connection has its own parser.
 *
 * When more bytes of an incomplete command arrive, the parser continues where it stopped. A length above the limit is
 * rejected immediately, before its data arrives. The accepted forms and error texts are those of Redis 7
 * (networking.c).
 */
export class RespParser {
  /** The arguments of the latest command. To keep them past the next call, assign another object to this field. */
  args = new CommandArguments()
  position = 0
  /** Offset of the first command that has not been parsed completely. */
  frameStart = 0
  error = ''
  /** Whether the error was an argument that exceeds `bulkBytesMax`. */
  isTooLong = false
  /** Whether the lower limits for unauthenticated clients apply. */
  unauthenticated = false
  readonly #limits: ParserLimits
  /** Number of arguments of the current command that are still missing. */
  #remaining = 0
  /** Length of the next argument, or -1 if it is not known yet. */
  #bulkLength = -1
  /** Offset up to which the current line has been searched without finding its end. */
  #searched = 0
  #lengthEnd = 0

  constructor(limits: ParserLimits) {
    this.#limits = limits
  }

  /** Length of the incomplete command, as far as it is known. */
  get frameBytesKnown(): number {
    return this.position - this.frameStart + (this.#bulkLength < 0 ? 0 : this.#bulkLength + 2)
  }

  /** Adjusts the offsets after the bytes from `frameStart` onwards have been moved to the start of a buffer. */
  moved(): void {
    const distance = this.frameStart
    this.args.release(this.#remaining > 0)
    if (distance !== 0) {
      this.args.shift(distance)
      this.position -= distance
      this.#searched -= distance
      this.frameStart = 0
    }
  }

  /** Resets the parser to the command that begins at offset `frameStart`. */
  rewind(frameStart: number): void {
    this.frameStart = frameStart
    this.position = frameStart
    this.args.count = 0
    this.#remaining = 0
    this.#bulkLength = -1
    this.#searched = 0
  }

  next(bytes: Buffer, end: number): ParseResult {
    const { args } = this
    args.bytes = bytes
    while (this.#remaining === 0) {
      const start = this.position
      this.frameStart = start
      args.count = 0
      if (start >= end) return 'more'
      if (bytes[start] !== 42) {
        const parsed = this.#inline(bytes, end)
        if (parsed !== undefined) return parsed
        continue
      }
      const count = this.#length(bytes, end)
      if (count === crMissing) return this.#lineMissing(end, 'too big mbulk count string')
      if (count === notNumber || count > this.#limits.argumentsMax)
        return this.#protocolError('invalid multibulk length')
      if (this.unauthenticated && count > unauthenticatedArgumentsMax)
        return this.#protocolError('unauthenticated multibulk length')
      this.position = this.#lengthEnd
      if (count > 0) this.#remaining = count
    }
    while (this.#remaining > 0) {
      if (this.#bulkLength < 0) {
        const length = this.#length(bytes, end)
        if (length === crMissing) return this.#lineMissing(end, 'too big bulk count string')
        const first = bytes[this.position]!
        if (first !== 36) return this.#protocolError(`expected '$', got '${String.fromCharCode(first)}'`)
        if (length < 0 || length > redisBulkBytesMax) return this.#protocolError('invalid bulk length')
        if (length > this.#limits.bulkBytesMax && this.#limits.allowsLong?.(args, length) !== true)
          return this.#tooLong(length)
        if (this.unauthenticated && length > unauthenticatedBulkBytesMax)
          return this.#protocolError('unauthenticated bulk length')
        this.#bulkLength = length
        this.position = this.#lengthEnd
      }
      const dataEnd = this.position + this.#bulkLength
      if (dataEnd + 2 > end) return 'more'
      args.add(this.position, dataEnd)
      this.position = dataEnd + 2
      this.#bulkLength = -1
      this.#remaining--
    }
    this.frameStart = this.position
    return 'command'
  }

  /**
   * Reads the number after the type byte at `position`, and sets `#lengthEnd` to the end of its line. As in Redis, the
   * second byte of the line end may be anything. Returns -3 for all negative numbers.
   */
  #length(bytes: Buffer, end: number): number {
    let at = this.position + 1
    let value = 0
    for (; at < end; at++) {
      const digit = bytes[at]! - 48
      if (digit < 0 || digit > 9) break
      value = value * 10 + digit
    }
    if (at < end && bytes[at] === 13) {
      if (at + 2 > end) return crMissing
      this.#lengthEnd = at + 2
      const first = bytes[this.position + 1]!
      return first === 13 || (first === 48 && at > this.position + 2) || at - this.position > 20 ? notNumber : value
    }
    return this.#unusualLength(bytes, end)
  }

  #unusualLength(bytes: Buffer, end: number): number {
    const from = Math.max(this.position, this.#searched)
    const offset = bytes.subarray(from, end).indexOf(13)
    const found = from + offset
    if (offset < 0 || found + 2 > end) {
      this.#searched = offset < 0 ? end : found
      return crMissing
    }
    this.#lengthEnd = found + 2
    const text = bytes.toString('latin1', this.position + 1, Math.min(found, this.position + 24))
    return /^-[1-9][0-9]{0,18}$/.test(text) ? -3 : notNumber
  }

  #lineMissing(end: number, problem: string): ParseResult {
    return end - this.position > lineBytesMax ? this.#protocolError(problem) : 'more'
  }

  /** Parses an inline command. Returns `undefined` for an empty line. */
  #inline(bytes: Buffer, end: number): ParseResult | undefined {
    const { args, position } = this
    const from = Math.max(position, this.#searched)
    const offset = bytes.subarray(from, end).indexOf(10)
    const found = from + offset
    if (offset < 0) {
      this.#searched = end
      return this.#lineMissing(end, 'too big inline request')
    }
    const lineEnd = found > position && bytes[found - 1] === 13 ? found - 1 : found
    // Redis limits the line's length only while the line is incomplete. Check complete lines too, so that the reply
    // does not depend on how the bytes are split across socket reads.
    if (found - position > lineBytesMax) return this.#protocolError('too big inline request')
    const words = splitInline(bytes.subarray(position, lineEnd))
    if (words === undefined) return this.#protocolError('unbalanced quotes in request')
    this.position = found + 1
    this.frameStart = this.position
    if (words.length === 0) return undefined
    args.bytes = Buffer.concat(words)
    let at = 0
    for (const word of words) {
      args.add(at, at + word.length)
      at += word.length
    }
    return 'command'
  }

  #tooLong(length: number): ParseResult {
    if (this.unauthenticated) return this.#protocolError('unauthenticated bulk length')
    this.isTooLong = true
    const bytesMax = this.#limits.bulkBytesMax
    return this.#protocolError(
      `invalid bulk length: a value must have at most ${bytesMax} bytes (setting value-bytes-max), got ${length}`,
    )
  }

  #protocolError(problem: string): ParseResult {
    this.error = `Protocol error: ${problem}`
    return 'broken'
  }
}
