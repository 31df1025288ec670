import type { JsonSettings } from './cjson.js'
import type { Lua } from './lua.js'
import { StringBuilder } from './string-builder.js'

/** Token names by character. They appear in error messages. */
const punctuation: Record<string, string> = {
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  ',': 'T_COMMA',
  ':': 'T_COLON',
  '\0': 'T_END',
}
const scalars = ['T_STRING', 'T_NUMBER', 'T_BOOLEAN', 'T_NULL']
const escapes: Record<string, string> = { '"': '"', '\\': '\\', '/': '/', b: '\b', t: '\t', n: '\n', f: '\f', r: '\r' }
const whitespace = /[ \t\r\n]*/y
const literal = /true|false|null/y
const plainText = /[^"\\\0]*/y
const unicodeEscape = /\\u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|\\u(?![dD][89a-fA-F])[\da-fA-F]{4}/y
const cNumber = /[-+]?(?:inf(?:inity)?|nan|0x[\da-f]+|(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?)/iy
const nonJsonNumber = /\+|-?(?:0[x\d]|inf|nan)/iy

/**
 * Implements `cjson.decode`. Unlike `JSON.parse`, it preserves bytes that are not UTF-8, and a script's limits can
 * interrupt it.
 */
export class JsonReader {
  readonly #lua: Lua
  readonly #text: string
  readonly #settings: JsonSettings
  #at = 0
  /** Offset of the latest token, or of the error within it. */
  #start = 0

  constructor(lua: Lua, text: string, settings: JsonSettings) {
    this.#lua = lua
    this.#text = text
    this.#settings = settings
  }

  push(): 1 {
    if (this.#text.length >= 2 && this.#text.slice(0, 2).includes('\0'))
      this.#lua.fail('JSON parser does not support UTF-16 or UTF-32')
    this.#value(this.#token(), 1)
    this.#expect(this.#token(), 'T_END', 'the end')
    return 1
  }

  #expect(token: string, expected: string, description: string): void {
    if (token !== expected) this.#lua.fail(`Expected ${description} but found ${token} at character ${this.#start + 1}`)
  }

  #value(first: string, depth: number): void {
    if (scalars.includes(first)) return
    const lua = this.#lua
    const isObject = first === 'T_OBJ_BEGIN'
    if (!isObject) this.#expect(first, 'T_ARR_BEGIN', 'value')
    if (depth > this.#settings.decodedDepthMax)
      lua.fail(`Found too many nested data structures (${depth}) at character ${this.#at}`)
    lua.growStack()
    lua.pushTable()
    const end = isObject ? 'T_OBJ_END' : 'T_ARR_END'
    for (let position = 1, token = this.#token(); token !== end; position++, token = this.#token()) {
      if (position > 1) {
        this.#expect(token, 'T_COMMA', `comma or ${isObject ? 'object' : 'array'} end`)
        token = this.#token()
      }
      if (isObject) {
        this.#expect(token, 'T_STRING', 'object key string')
        this.#expect(this.#token(), 'T_COLON', 'colon')
        token = this.#token()
      }
      this.#value(token, depth + 1)
      if (isObject) lua.setPair()
      else lua.setElement(position)
    }
  }

  #match(pattern: RegExp): string | undefined {
    const start = this.#at
    pattern.lastIndex = start
    if (!pattern.test(this.#text)) return undefined
    this.#at = pattern.lastIndex
    return this.#text.slice(start, this.#at)
  }

  /** Reads the next token, and pushes it if it is a scalar value. Returns the token's name, or an error description. */
  #token(): string {
    this.#lua.addWork(30)
    if (this.#text.charCodeAt(this.#at) <= 0x20) this.#match(whitespace)
    this.#start = this.#at
    const character = this.#text[this.#at] ?? '\0'
    const tokenName = punctuation[character]
    if (tokenName !== undefined || character === '"') {
      this.#at++
      return tokenName ?? this.#string()
    }
    const found = this.#match(literal)
    if (found === undefined) return this.#number(character === '-' || (character >= '0' && character <= '9'))
    this.#lua.push(found === 'null' ? null : found === 'true')
    return found === 'null' ? 'T_NULL' : 'T_BOOLEAN'
  }

  #number(hasValidStart: boolean): string {
    nonJsonNumber.lastIndex = this.#at
    const isAllowed = nonJsonNumber.test(this.#text) ? this.#settings.decodesInvalid : hasValidStart
    if (!isAllowed && !hasValidStart) return 'invalid token'
    const text = isAllowed ? this.#match(cNumber) : undefined
    if (text === undefined) return 'invalid number'
    const size = /inf/i.test(text) ? Number.POSITIVE_INFINITY : Number(text.replace(/^[-+]/, ''))
    this.#lua.push(text[0] === '-' ? -size : size)
    return 'T_NUMBER'
  }

  #string(): string {
    const out = new StringBuilder(this.#lua)
    for (out.text(this.#match(plainText)!); this.#text[this.#at] !== '"'; out.text(this.#match(plainText)!)) {
      const problem = this.#text[this.#at] === '\\' ? this.#escape(out) : 'unexpected end of string'
      if (problem === undefined) continue
      this.#start = this.#at
      return problem
    }
    this.#at++
    out.push()
    return 'T_STRING'
  }

  /** Decodes one escape sequence into `out`. Returns an error description if the sequence is invalid. */
  #escape(out: StringBuilder): string | undefined {
    const letter = this.#text.charAt(this.#at + 1)
    if (letter === 'u') {
      const escaped = this.#match(unicodeEscape)
      if (escaped === undefined) return 'invalid unicode escape code'
      out.text(Buffer.from(JSON.parse(`"${escaped}"`)).toString('latin1'))
    } else {
      if (escapes[letter] === undefined) return 'invalid escape code'
      out.text(escapes[letter])
      this.#at += 2
    }
    return undefined
  }
}
