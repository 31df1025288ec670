import { numberText, toInt64 } from '../../lua/c-numbers.js'
import { type Lua, luaType } from '../../lua/lua.js'
import { ReplyTooLargeError, type ReplyWriter } from '../reply-writer.js'

/* Conversions between replies and values of Lua: docs/server/scripts.md */

const depthMax = 1000
/** Of a status or an error. */
const lineBytesMax = 65_536

/** Pushes `{[name] = text}`. */
export function pushNamed(lua: Lua, name: string, text: string): 1 {
  lua.pushTable()
  lua.push(text)
  lua.setField(name)
  return 1
}

/** Pushes the reply that begins at `start`, and returns its end. */
export function pushReply(lua: Lua, bytes: Buffer, start: number): number {
  const type = String.fromCharCode(bytes[start]!)
  let lineEnd = start + 1
  while (bytes[lineEnd] !== 13) lineEnd++
  const next = lineEnd + 2
  if (type === '+' || type === '-') {
    lua.pushTable()
    lua.pushBytes(bytes, start + 1, lineEnd)
    lua.setField(type === '+' ? 'ok' : 'err')
    // Scripts can see this field in Redis.
    if (type === '-') lua.setFields({ ignore_error_stats_update: true })
    return next
  }
  if (type === ',') {
    lua.pushTable()
    lua.setFields({ double: Number(bytes.toString('latin1', start + 1, lineEnd).replace('inf', 'Infinity')) })
    return next
  }
  const number = integerIn(bytes, start + 1, lineEnd)
  if (type === ':') lua.push(number)
  else if (type === '_') lua.push(undefined)
  else if (number < 0) lua.push(false)
  else if (type === '$' || type === '=') {
    if (type === '$') lua.pushBytes(bytes, next, next + number)
    else pushVerbatim(lua, bytes.toString('latin1', next, next + number))
    return next + number + 2
  } else return pushElements(lua, type, number, bytes, next)
  return next
}

function integerIn(bytes: Buffer, start: number, end: number): number {
  if (end - start > 15) return Number(bytes.toString('latin1', start, end))
  if (bytes[start] === 0x2d) return -integerIn(bytes, start + 1, end)
  let value = 0
  for (let at = start; at < end; at++) value = 10 * value + bytes[at]! - 0x30
  return value
}

function pushVerbatim(lua: Lua, text: string): void {
  lua.pushTable()
  lua.pushTable()
  lua.setFields({ string: text.slice(4), format: text.slice(0, 3) })
  lua.setField('verbatim_string')
}

/** Of an array, a map or a set. */
function pushElements(lua: Lua, type: string, count: number, bytes: Buffer, start: number): number {
  let at = start
  lua.growStack()
  if (type !== '*') lua.pushTable()
  lua.pushTable()
  for (let position = 1; position <= count; position++) {
    if (type === '*') lua.push(position)
    at = pushReply(lua, bytes, at)
    if (type === '%') at = pushReply(lua, bytes, at)
    else if (type === '~') lua.push(true)
    lua.setPair()
  }
  if (type !== '*') lua.setField(type === '%' ? 'map' : 'set')
  return at
}

/** The string at the top as a line of a reply. As in Redis, it ends at a NUL byte. */
export const lineOf = (lua: Lua): string => lua.text(-1)!.slice(0, lineBytesMax).split('\0', 1)[0]!

/** Writes the result of a script as a reply. */
export class ResultWriter {
  readonly #lua: Lua
  readonly #out: ReplyWriter
  readonly #hasBooleans: boolean
  readonly #bytesMax: number

  /** `protocol`: as the script has set it. */
  constructor(lua: Lua, out: ReplyWriter, protocol: 2 | 3, bytesMax: number) {
    this.#lua = lua
    this.#out = out
    this.#hasBooleans = protocol === 3
    this.#bytesMax = bytesMax
  }

  /** Pops the value at the top. */
  write(depth = 0): void {
    const lua = this.#lua
    const out = this.#out
    if (out.length > this.#bytesMax) throw new ReplyTooLargeError(this.#bytesMax)
    const type = lua.type(-1)
    lua.work(20)
    if (type === luaType.string) {
      const start = lua.stringStart(-1)
      lua.work(lua.stringLength >>> 4)
      out.bulk(lua.memory, start, start + lua.stringLength)
    } else if (type === luaType.number) {
      const value = Math.trunc(lua.number(-1))
      out.integer(Number.isSafeInteger(value) ? value : toInt64(value))
    } else if (type === luaType.boolean) this.#boolean(lua.boolean(-1))
    else if (type !== luaType.table) out.none()
    else if (depth === depthMax) out.error('ERR reached lua stack limit')
    else {
      lua.growStack()
      if (this.#named(depth + 1)) lua.pop()
      else this.#array(depth + 1)
    }
    lua.pop()
  }

  #boolean(value: boolean): void {
    const out = this.#out
    if (this.#hasBooleans && out.protocol === 3) this.#ofResp3('#', value ? 't' : 'f')
    else if (this.#hasBooleans || value) out.integer(Number(value))
    else out.none()
  }

  /** In RESP2 it is a string. */
  #ofResp3(header: string, text: string): void {
    if (this.#out.protocol === 3) this.#out.raw(Buffer.from(`${header}${text}\r\n`, 'latin1'))
    else this.#out.bulkText(text)
  }

  /** If a field of the table names a kind of reply, this writes it, and leaves the field at the top. */
  #named(depth: number): boolean {
    const lua = this.#lua
    const out = this.#out
    if (lua.pushField('err', luaType.string)) out.error(withoutLineEnds(`-${lineOf(lua)}`).slice(1))
    else if (lua.pushField('ok', luaType.string)) out.simple(lineOf(lua).replace(/[\r\n]/g, ' '))
    else if (lua.pushField('double', luaType.number)) this.#ofResp3(',', numberText(lua.number(-1), 17))
    else if (lua.pushField('big_number', luaType.string)) this.#ofResp3('(', lineOf(lua).replace(/[\r\n]/g, ' '))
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
    if (isComplete) this.#ofResp3(`=${text.length + 4}\r\n${format.slice(0, 3).padEnd(3)}:`, text)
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

  /** It ends before the first nil. */
  #array(depth: number): void {
    const lua = this.#lua
    let count = 0
    for (lua.pushElement(-1, 1); lua.type(-1) !== luaType.nil; lua.pushElement(-1, ++count + 1)) {
      lua.work(5)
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

/** Removes CR and LF at the beginning and at the end. */
export const withoutLineEnds = (text: string): string => /[^\r\n](?:.*[^\r\n])?/s.exec(text)?.[0] ?? ''
