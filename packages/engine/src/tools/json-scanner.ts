import { isUtf8 } from 'node:buffer'

/** Default limit on the nesting depth of arrays and objects in one JSON value. */
export const jsonDepthMax = 64
/** Limit on the nesting depth of JSON values that the `caskade` package stores. */
export const storedDepthMax = 1000

/** Thrown by `JsonScanner` if the input is not valid JSON or is nested too deeply. */
export class JsonSyntaxError extends Error {
  override readonly name = 'JsonSyntaxError'
  readonly code: 'CASKADE_INVALID_JSON' | 'CASKADE_JSON_TOO_DEEP'
  /** Byte offset at which the error was found. */
  readonly offset: number

  constructor(
    message: string,
    offset: number,
    code: JsonSyntaxError['code'] = 'CASKADE_INVALID_JSON',
    position = `at byte ${offset}`,
  ) {
    super(`${message} ${position}`)
    this.offset = offset
    this.code = code
  }
}

/**
 * The byte range of a JSON value. If `kind` is `string`, the bytes between the quotes contain no escapes and can be
 * used as they are.
 */
export interface JsonSlice {
  start: number
  end: number
  kind: 'string' | 'escaped-string' | 'other'
}

const quote = 0x22
const comma = 0x2c
const colon = 0x3a
const backslash = 0x5c
const arrayOpen = 0x5b
const arrayClose = 0x5d
const objectOpen = 0x7b
const objectClose = 0x7d

const isDigit = (byte: number | undefined) => byte !== undefined && byte >= 0x30 && byte <= 0x39
const isHex = (byte: number | undefined) =>
  byte !== undefined && (isDigit(byte) || (byte >= 0x41 && byte <= 0x46) || (byte >= 0x61 && byte <= 0x66))

/** Describes the JSON value that starts with `byte`, or returns `undefined` if no value starts with it. */
function kindStartingWith(byte: number | undefined): string | undefined {
  if (byte === quote) return 'a string'
  if (byte === 0x2d || isDigit(byte)) return 'a number'
  if (byte === objectOpen) return 'an object'
  if (byte === arrayOpen) return 'an array'
  if (byte === 0x74 || byte === 0x66) return 'a boolean'
  return byte === 0x6e ? 'null' : undefined
}

/** Stack of the open brackets in the value being skipped. All scanners share it, since skipping is synchronous. */
const openBrackets = new Uint8Array(storedDepthMax)

/**
 * A strict JSON parser over `bytes[start, end)` that finds where values begin and end without building them. Values can
 * thus be stored verbatim, including large numbers, duplicate names, lone surrogates and `__proto__`. It runs in linear
 * time, limits nesting, and throws `JsonSyntaxError` on invalid input.
 *
 * The input must be valid UTF-8, which callers check once with `isUtf8`. Where a method takes a `subject`, such as
 * `"ttlSeconds"`, its error for a value of the wrong type names that subject.
 */
export class JsonScanner {
  readonly bytes: Buffer
  /** Whether to accept `NaN`, `Infinity` and `-Infinity`, which Python writes. */
  allowsNonFinite = false
  readonly #end: number
  #at: number

  constructor(bytes: Buffer, start = 0, end = bytes.length) {
    this.bytes = bytes
    this.#at = start
    this.#end = end
  }

  get offset(): number {
    return this.#at
  }

  /** Throws an error that names what was expected and what was found. */
  fail(expected: string, subject?: string): never {
    const at = this.#at
    const byte = this.#byte()
    const kind = kindStartingWith(byte)
    if (subject !== undefined && kind !== undefined) {
      // A word such as `tea` only starts like `true`, and is a syntax error.
      if (byte !== objectOpen && byte !== arrayOpen) this.#skipScalar(byte!)
      throw new JsonSyntaxError(`${subject} must be ${expected}, got ${kind}`, at, undefined, `(byte ${at})`)
    }
    const found =
      byte === undefined
        ? 'the end'
        : byte === quote
          ? 'a quote'
          : byte > 0x20 && byte < 0x7f
            ? JSON.stringify(String.fromCharCode(byte))
            : `byte 0x${byte.toString(16).padStart(2, '0')}`
    const start = this.bytes.subarray(at, Math.min(at + 3, this.#end)).toHex()
    if (/^(efbbbf|fffe|feff)/.test(start))
      throw new JsonSyntaxError(
        `expected ${expected}, found a byte order mark`,
        at,
        undefined,
        `at byte ${at}: use UTF-8 without one`,
      )
    throw new JsonSyntaxError(`expected ${expected}, found ${found}`, at)
  }

  #skipWhitespace(): void {
    const { bytes } = this
    let at = this.#at
    for (; at < this.#end; at++) {
      const byte = bytes[at]!
      if (byte !== 0x20 && byte !== 0x0a && byte !== 0x0d && byte !== 0x09) break
    }
    this.#at = at
  }

  /** Returns the next byte that is not white space, without consuming it, or -1 at the end of the input. */
  peek(): number {
    this.#skipWhitespace()
    return this.#at < this.#end ? this.bytes[this.#at]! : -1
  }

  #expect(byte: number, expected: string, subject?: string): void {
    if (this.peek() !== byte) this.fail(expected, subject)
    this.#at++
  }

  /** Throws unless only white space is left. */
  finish(): void {
    if (this.peek() !== -1) this.fail('the end')
  }

  /**
   * Parses an object, calling `member` with each member's name. The callback must consume the member's value.
   * `expected` lists likely ASCII names, which are matched without decoding.
   */
  object(member: (name: string) => void, expected?: readonly string[], subject?: string): void {
    this.#expect(objectOpen, 'an object', subject)
    if (this.peek() === objectClose) {
      this.#at++
      return
    }
    for (;;) {
      if (this.peek() !== quote) this.fail('a member name')
      const name = this.string(expected)
      this.#expect(colon, '":"')
      member(name)
      if (this.peek() === comma) this.#at++
      else {
        this.#expect(objectClose, '"," or "}"')
        return
      }
    }
  }

  /** Parses an array, calling `element` for each element. The callback must consume the element. */
  array(element: () => void, subject?: string): void {
    this.#expect(arrayOpen, 'an array', subject)
    if (this.peek() === arrayClose) {
      this.#at++
      return
    }
    for (;;) {
      element()
      if (this.peek() === comma) this.#at++
      else {
        this.#expect(arrayClose, '"," or "]"')
        return
      }
    }
  }

  /**
   * Parses a string, which may contain lone surrogates. `expected` lists likely ASCII results, which are matched
   * without decoding.
   */
  string(expected?: readonly string[], subject?: string): string {
    const slice = this.stringSlice(subject)
    if (expected !== undefined && slice.kind === 'string')
      for (const text of expected) if (isText(this.bytes, slice.start + 1, slice.end - 1, text)) return text
    return textOf(this.bytes, slice)
  }

  stringSlice(subject?: string): JsonSlice {
    if (this.peek() !== quote) this.fail('a string', subject)
    const start = this.#at
    const escaped = this.#skipString()
    return { start, end: this.#at, kind: escaped ? 'escaped-string' : 'string' }
  }

  number(subject?: string): number {
    const byte = this.peek()
    if (byte !== 0x2d && !isDigit(byte)) this.fail('a number', subject)
    const start = this.#at
    this.#skipNumber()
    return Number(this.bytes.toString('latin1', start, this.#at))
  }

  /** Validates and skips any JSON value, and returns its byte range. */
  value(depthMax = jsonDepthMax): JsonSlice {
    if (this.peek() === quote) return this.stringSlice()
    const start = this.#at
    this.#skipValue(depthMax)
    return { start, end: this.#at, kind: 'other' }
  }

  #skipValue(depthMax: number): void {
    let depth = 0
    for (;;) {
      const byte = this.peek()
      if (byte === objectOpen || byte === arrayOpen) {
        if (depth === depthMax)
          throw new JsonSyntaxError(
            `the value is nested deeper than ${depthMax} levels`,
            this.#at,
            'CASKADE_JSON_TOO_DEEP',
          )
        openBrackets[depth++] = byte
        this.#at++
        const close = byte + 2
        if (this.peek() === close) {
          this.#at++
          depth--
        } else {
          if (byte === objectOpen) this.#skipName()
          continue
        }
      } else this.#skipScalar(byte)
      // After a value, consume any closing brackets, then continue with the next value.
      for (;;) {
        if (depth === 0) return
        const opened = openBrackets[depth - 1]!
        const next = this.peek()
        if (next === comma) {
          this.#at++
          if (opened === objectOpen) this.#skipName()
          break
        }
        if (next !== opened + 2) this.fail(opened === objectOpen ? '"," or "}"' : '"," or "]"')
        this.#at++
        depth--
      }
    }
  }

  #skipName(): void {
    if (this.peek() !== quote) this.fail('a member name')
    this.#skipString()
    this.#expect(colon, '":"')
  }

  #skipScalar(byte: number): void {
    if (byte === quote) this.#skipString()
    else if (byte === 0x2d || isDigit(byte)) this.#skipNumber()
    else if (byte === 0x74) this.#skipWord('true')
    else if (byte === 0x66) this.#skipWord('false')
    else if (byte === 0x6e) this.#skipWord('null')
    else if (this.allowsNonFinite && (byte === 0x4e || byte === 0x49))
      this.#skipWord(byte === 0x4e ? 'NaN' : 'Infinity')
    else this.fail('a value')
  }

  #skipWord(word: string): void {
    if (this.bytes.toString('latin1', this.#at, Math.min(this.#at + word.length, this.#end)) !== word) this.fail(word)
    this.#at += word.length
  }

  #skipString(): boolean {
    const { bytes } = this
    const end = this.#end
    let escaped = false
    let at = this.#at + 1
    for (; at < end; at++) {
      const byte = bytes[at]!
      if (byte === quote) {
        this.#at = at + 1
        return escaped
      }
      if (byte === backslash) {
        escaped = true
        this.#at = ++at
        at = this.#skipEscape(at)
      } else if (byte < 0x20) {
        this.#at = at
        this.fail('an escape: control characters are not allowed in a string')
      }
    }
    this.#at = at
    this.fail('the closing quote of a string')
  }

  /** `at` is the offset after the backslash; returns the offset of the last byte of the escape. */
  #skipEscape(at: number): number {
    switch (at < this.#end ? this.bytes[at] : -1) {
      case 0x22:
      case 0x5c:
      case 0x2f:
      case 0x62:
      case 0x66:
      case 0x6e:
      case 0x72:
      case 0x74:
        return at
      case 0x75:
        for (let i = 1; i <= 4; i++) {
          this.#at = at + i
          if (this.#at >= this.#end || !isHex(this.bytes[this.#at])) this.fail('four hexadecimal digits')
        }
        return at + 4
      default:
        return this.fail('one of "\\/bfnrtu after a backslash')
    }
  }

  #skipDigits(): void {
    if (!isDigit(this.#byte())) this.fail('a digit')
    while (isDigit(this.#byte())) this.#at++
  }

  #byte(): number | undefined {
    return this.#at < this.#end ? this.bytes[this.#at] : undefined
  }

  #skipNumber(): void {
    if (this.#byte() === 0x2d) this.#at++
    if (this.#byte() === 0x30) this.#at++
    else if (this.allowsNonFinite && this.#byte() === 0x49) return void this.#skipWord('Infinity')
    else this.#skipDigits()
    if (this.#byte() === 0x2e) {
      this.#at++
      this.#skipDigits()
    }
    const exponent = this.#byte()
    if (exponent === 0x65 || exponent === 0x45) {
      this.#at++
      const sign = this.#byte()
      if (sign === 0x2b || sign === 0x2d) this.#at++
      this.#skipDigits()
    }
  }
}

/** Returns whether the bytes are one JSON value that can be stored as JSON. */
export function isJson(bytes: Buffer): boolean {
  try {
    const scanner = new JsonScanner(bytes)
    scanner.value(storedDepthMax)
    scanner.finish()
    return isUtf8(bytes)
  } catch {
    return false
  }
}

function isText(bytes: Buffer, start: number, end: number, ascii: string): boolean {
  if (end - start !== ascii.length) return false
  for (let i = 0; i < ascii.length; i++) if (bytes[start + i] !== ascii.charCodeAt(i)) return false
  return true
}

/** Decodes the JSON string in `slice`, resolving any escapes. */
export function textOf(bytes: Buffer, slice: JsonSlice): string {
  return slice.kind === 'string'
    ? bytes.toString('utf8', slice.start + 1, slice.end - 1)
    : (JSON.parse(bytes.toString('utf8', slice.start, slice.end)) as string)
}

const loneSurrogate = /\p{Surrogate}/u

/**
 * Returns the JSON string in `slice` as UTF-8, without copying if it has no escapes. Returns `undefined` if the string
 * contains a lone surrogate, which UTF-8 cannot encode.
 */
export function utf8Of(bytes: Buffer, slice: JsonSlice): Buffer | undefined {
  if (slice.kind === 'string') return bytes.subarray(slice.start + 1, slice.end - 1)
  const text = textOf(bytes, slice)
  return loneSurrogate.test(text) ? undefined : Buffer.from(text, 'utf8')
}
