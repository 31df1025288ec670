import { SliceCopier } from '@caskade/engine'
import { readDigits, toInt64 } from '../../lua/c-numbers.js'
import { type Lua, luaType, type ValueSource } from '../../lua/lua.js'
import { doubleText } from '../double-text.js'
import { ReplyTooLargeError, type ReplyWriter } from '../reply-writer.js'

/* Conversions between Redis replies and Lua values. See docs/reference/scripts.md. */

const depthMax = 1000
/** Maximum length of a status or error reply. */
const lineBytesMax = 65_536

/** Pushes the table `{[name] = text}` onto the Lua stack. */
export function pushFieldTable(lua: Lua, name: string, text: string): 1 {
  lua.pushTable()
  lua.push(text)
  lua.setField(name)
  return 1
}

/** The RESP type bytes with which replies begin. */
const kind = {
  ...{ status: 0x2b, error: 0x2d, double: 0x2c, integer: 0x3a, null: 0x5f },
  ...{ bulk: 0x24, verbatim: 0x3d, array: 0x2a, map: 0x25 },
}

/** Converts the replies of commands that a script calls to Lua values. */
export class ReplyReader implements ValueSource {
  readonly #lua: Lua
  readonly #out: ReplyWriter
  readonly #copier = new SliceCopier()
  #at = 0

  constructor(lua: Lua, out: ReplyWriter) {
    this.#lua = lua
    this.#out = out
  }

  /** Pushes the reply in `out` onto the Lua stack. Returns false if it is an error. */
  push(): boolean {
    this.#at = 0
    this.pushValue()
    return this.#out.bytes[0] !== kind.error
  }

  pushValue(): void {
    const lua = this.#lua
    const { bytes } = this.#out
    const type = bytes[this.#at]!
    const start = this.#at + 1
    let end = start
    while (bytes[end] !== 13) end++
    this.#at = end + 2
    if (type === kind.status || type === kind.error) {
      lua.pushTable(0, 1)
      lua.pushName(type === kind.status ? 'ok' : 'err')
      lua.pushBytes(bytes, start, end, this.#copier)
      lua.setPair()
      // Redis adds this field to error tables, and scripts can see it.
      if (type === kind.error) lua.setFields({ ignore_error_stats_update: true })
    } else if (type === kind.double) {
      lua.pushTable(0, 1)
      lua.setFields({ double: Number(bytes.toString('latin1', start, end).replace('inf', 'Infinity')) })
    } else if (type === kind.null) lua.push(undefined)
    else if (type === kind.integer) lua.pushNumber(integerIn(bytes, start, end))
    else this.#pushCounted(type, readDigits(bytes, start, end) | 0)
  }

  #pushCounted(type: number, count: number): void {
    const lua = this.#lua
    const start = this.#at
    if (count < 0) lua.push(false)
    else if (type === kind.bulk || type === kind.verbatim) {
      this.#at += count + 2
      if (type === kind.bulk) lua.pushBytes(this.#out.bytes, start, start + count, this.#copier)
      else pushVerbatim(lua, this.#out.bytes.toString('latin1', start, start + count))
    } else if (type === kind.array) this.#pushList(count)
    else this.#pushPairs(type === kind.map ? 'map' : 'set', count)
  }

  #pushList(count: number): void {
    const lua = this.#lua
    for (let filled = lua.beginList(count, this); filled < count; filled++) {
      lua.growStack()
      this.pushValue()
      lua.setElement(filled + 1)
    }
  }

  #pushPairs(name: 'map' | 'set', count: number): void {
    const lua = this.#lua
    lua.pushTable(0, 1)
    lua.pushTable()
    for (let i = 0; i < count; i++) {
      lua.growStack()
      this.pushValue()
      if (name === 'map') this.pushValue()
      else lua.push(true)
      lua.setPair()
    }
    lua.setField(name)
  }
}

function integerIn(bytes: Buffer, start: number, end: number): number {
  if (bytes[start] === 0x2d) return -integerIn(bytes, start + 1, end)
  const value = readDigits(bytes, start, end)
  return value < 0 ? Number(bytes.toString('latin1', start, end)) : value
}

function pushVerbatim(lua: Lua, text: string): void {
  lua.pushTable()
  lua.pushTable()
  lua.setFields({ string: text.slice(4), format: text.slice(0, 3) })
  lua.setField('verbatim_string')
}

/**
 * Returns the string at the top of the Lua stack as a status or error line. As in Redis, it is cut at the first NUL
 * byte.
 */
export const lineOf = (lua: Lua): string => lua.text(-1)!.slice(0, lineBytesMax).split('\0', 1)[0]!

/** Writes the result of a script as a reply. */
export class ResultWriter {
  readonly #lua: Lua
  readonly #out: ReplyWriter
  readonly #hasBooleans: boolean
  readonly #bytesMax: number

  /** `protocol` is the RESP version that the script chose with `redis.setresp`. */
  constructor(lua: Lua, out: ReplyWriter, protocol: 2 | 3, bytesMax: number) {
    this.#lua = lua
    this.#out = out
    this.#hasBooleans = protocol === 3
    this.#bytesMax = bytesMax
  }

  /** Pops the value at the top of the Lua stack, and writes it to the reply. */
  write(depth = 0): void {
    const lua = this.#lua
    const out = this.#out
    if (out.length > this.#bytesMax) throw new ReplyTooLargeError(this.#bytesMax)
    const type = lua.type(-1)
    lua.addWork(20)
    if (type === luaType.string) {
      const start = lua.stringStart(-1)
      lua.addWork(lua.stringLength >>> 4)
      out.bulk(lua.memory, start, start + lua.stringLength)
    } else if (type === luaType.number) {
      const value = Math.trunc(lua.number(-1))
      out.integer(Number.isSafeInteger(value) ? value : toInt64(value))
    } else if (type === luaType.boolean) this.#boolean(lua.boolean(-1))
    else if (type !== luaType.table) out.null()
    else if (depth === depthMax) out.error('ERR reached lua stack limit')
    else {
      lua.growStack()
      if (lua.mayHaveFields() && this.#typedReply(depth + 1)) lua.pop()
      else this.#array(depth + 1)
    }
    lua.pop()
  }

  #boolean(value: boolean): void {
    const out = this.#out
    if (this.#hasBooleans && out.protocol === 3) this.#resp3Scalar('#', value ? 't' : 'f')
    else if (this.#hasBooleans || value) out.integer(Number(value))
    else out.null()
  }

  /** Writes a RESP3 scalar, or a bulk string for a RESP2 client. */
  #resp3Scalar(header: string, text: string): void {
    if (this.#out.protocol === 3) this.#out.raw(Buffer.from(`${header}${text}\r\n`, 'latin1'))
    else this.#out.bulkText(text)
  }

  /**
   * Writes a table such as `{ok = …}` or `{map = …}` as the reply type that its field names, and leaves the field's
   * value on the stack. Returns false for an ordinary table.
   */
  #typedReply(depth: number): boolean {
    const lua = this.#lua
    const out = this.#out
    if (lua.pushField('err', luaType.string)) out.error(withoutLineEnds(`-${lineOf(lua)}`).slice(1))
    else if (lua.pushField('ok', luaType.string)) out.simple(lineOf(lua).replace(/[\r\n]/g, ' '))
    else if (lua.pushField('double', luaType.number)) this.#resp3Scalar(',', doubleText(lua.number(-1)))
    else if (lua.pushField('big_number', luaType.string)) this.#resp3Scalar('(', lineOf(lua).replace(/[\r\n]/g, ' '))
    else if (this.#verbatim()) return true
    else if (lua.pushField('map', luaType.table)) {
      out.map(lua.forEachPair())
      this.#pairs([-2, -1], depth)
    } else if (lua.pushField('set', luaType.table)) {
      out.set(lua.forEachPair())
      this.#pairs([-2], depth)
    } else return false
    return true
  }

  #verbatim(): boolean {
    const lua = this.#lua
    if (!lua.pushField('verbatim_string', luaType.table)) return false
    const [format, text] = ['format', 'string'].map((name) => {
      if (!lua.pushField(name, luaType.string)) return undefined
      const field = lua.text(-1)
      lua.pop()
      return field
    })
    const isComplete = format !== undefined && text !== undefined
    if (isComplete) this.#resp3Scalar(`=${text.length + 4}\r\n${format.slice(0, 3).padEnd(3)}:`, text)
    else lua.pop()
    return isComplete
  }

  #pairs(indexes: readonly number[], depth: number): void {
    this.#lua.forEachPair(() => {
      for (const index of indexes) {
        this.#lua.pushCopy(index)
        this.write(depth)
      }
    })
  }

  /** Writes a table as an array, which ends before the first nil. */
  #array(depth: number): void {
    const lua = this.#lua
    let count = 0
    for (lua.pushElement(-1, 1); lua.type(-1) !== luaType.nil; lua.pushElement(-1, ++count + 1)) {
      lua.addWork(5)
      lua.pop()
    }
    lua.pop()
    this.#out.array(count)
    for (let position = 1; position <= count; position++) {
      lua.pushElement(-1, position)
      this.write(depth)
    }
  }
}

/** Removes leading and trailing CR and LF characters. */
export const withoutLineEnds = (text: string): string => /[^\r\n](?:.*[^\r\n])?/s.exec(text)?.[0] ?? ''
