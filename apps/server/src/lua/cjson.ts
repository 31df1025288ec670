import { numberText } from './c-numbers.js'
import { JsonReader } from './json-reader.js'
import { type Library, type Lua, luaType } from './lua.js'
import { StringBuilder } from './string-builder.js'

/** The `cjson` settings, which a script may change. Every script starts with these defaults. */
export class JsonSettings {
  convertsSparse: boolean | 'null' = false
  sparseRatio = 2
  sparseSafe = 10
  encodedDepthMax = 1000
  decodedDepthMax = 1000
  digits = 14
  /** The value of `encode_keep_buffer`. It can be set and read, but has no effect. */
  keepsBuffer: boolean | 'null' = true
  encodesInvalid: boolean | 'null' = false
  decodesInvalid: boolean | 'null' = true
}

/** Describes one argument of a `cjson` settings function: an integer in a range or, without `min`, an on/off switch. */
type Option = readonly [name: keyof JsonSettings, min?: number, max?: number]

const typeNames = ['nil', 'boolean', 'userdata', 'number', 'string', 'table', 'function', 'userdata', 'thread']
/** The JSON escape sequence of each byte value, or `undefined` if the byte needs none. */
const escapes = Array.from({ length: 256 }, (_, byte) => {
  if (byte === 0x2f) return '\\/'
  if (byte === 0x7f) return '\\u007f'
  const text = JSON.stringify(String.fromCharCode(byte)).slice(1, -1)
  return text.length > 1 ? text : undefined
})

/** Returns the functions of Lua CJSON. `current` returns the running script's settings. */
export function cjsonLibrary(current: () => JsonSettings): Library {
  const setting =
    (...options: Option[]) =>
    (lua: Lua) => {
      if (lua.top > options.length) lua.badArgument(options.length + 1, 'found too many arguments')
      for (const [i, option] of options.entries())
        if (!lua.isAbsent(i + 1)) Object.assign(current(), { [option[0]]: optionValue(lua, i + 1, option) })
      for (const [name] of options) lua.push(current()[name])
      return options.length
    }
  return {
    _NAME: 'cjson',
    _VERSION: '2.1.0',
    encode(lua) {
      if (lua.top !== 1) lua.badArgument(1, 'expected 1 argument')
      return encode(lua, current())
    },
    decode(lua) {
      if (lua.top !== 1) lua.badArgument(1, 'expected 1 argument')
      return new JsonReader(lua, lua.textArgument(1), current()).push()
    },
    encode_sparse_array: setting(['convertsSparse'], ['sparseRatio', 0], ['sparseSafe', 0]),
    encode_max_depth: setting(['encodedDepthMax', 1]),
    decode_max_depth: setting(['decodedDepthMax', 1]),
    encode_number_precision: setting(['digits', 1, 14]),
    encode_keep_buffer: setting(['keepsBuffer']),
    encode_invalid_numbers: setting(['encodesInvalid']),
    decode_invalid_numbers: setting(['decodesInvalid']),
  }
}

function optionValue(lua: Lua, index: number, [name, min, max = 2 ** 31 - 1]: Option): number | boolean | 'null' {
  if (min !== undefined) {
    const value = lua.integerArgument(index)
    return value >= min && value <= max ? value : lua.badArgument(1, `expected integer between ${min} and ${max}`)
  }
  if (lua.type(index) === luaType.boolean) return lua.boolean(index)
  const word = lua.textArgument(index)
  if (word === 'on' || word === 'off') return word === 'on'
  return word === 'null' && name === 'encodesInvalid' ? word : lua.badArgument(index, `invalid option '${word}'`)
}

function encode(lua: Lua, settings: JsonSettings): 1 {
  const out = new StringBuilder(lua)
  const refuse = (index: number, reason: string) =>
    lua.fail(`Cannot serialise ${typeNames[lua.type(index)]}: ${reason}`)
  const textOfNumber = (index: number) => {
    const value = lua.number(index)
    lua.addWork(100)
    if (Number.isFinite(value) || settings.encodesInvalid === true) return numberText(value, settings.digits)
    return settings.encodesInvalid || refuse(index, 'must not be NaN or Inf')
  }
  const writeString = (index: number) => {
    let start = lua.stringStart(index) || refuse(index, 'table key must be a number or string')
    const end = start + lua.stringLength
    const { memory } = lua
    out.byte(0x22)
    for (let at = start; at < end; at++) {
      const escaped = escapes[memory[at]!]
      if (escaped === undefined) continue
      out.slice(start, at)
      out.text(escaped)
      start = at + 1
    }
    out.slice(start, end)
    out.byte(0x22)
  }
  const writeArray = (length: number, depth: number) => {
    for (let position = 1; position <= length; position++) {
      out.text(position === 1 ? '[' : ',')
      lua.pushElement(-1, position)
      writeValue(depth)
      lua.pop()
    }
    out.text(']')
  }
  const writeObject = (depth: number) => {
    out.text('{')
    lua.forEachPair((position) => {
      if (position > 0) out.text(',')
      if (lua.type(-2) === luaType.number) out.text(`"${textOfNumber(-2)}"`)
      else writeString(-2)
      out.text(':')
      writeValue(depth)
    })
    out.text('}')
  }
  const writeTable = (depth: number) => {
    if (depth > settings.encodedDepthMax) lua.fail(`Cannot serialise, excessive nesting (${depth})`)
    lua.growStack()
    const { count, highest } = lua.measureTable()
    const isSparse = settings.sparseRatio > 0 && highest > Math.max(count * settings.sparseRatio, settings.sparseSafe)
    if (isSparse && !settings.convertsSparse) refuse(-1, 'excessively sparse array')
    if (highest > 0 && !isSparse) writeArray(highest, depth)
    else writeObject(depth)
  }
  const writeValue = (depth: number) => {
    const type = lua.type(-1)
    if (type === luaType.string) writeString(-1)
    else if (type === luaType.number) out.text(textOfNumber(-1))
    else if (type === luaType.boolean) out.text(String(lua.boolean(-1)))
    else if (type === luaType.table) writeTable(depth + 1)
    else if (type === luaType.nil || type === luaType.null) out.text('null')
    else refuse(-1, 'type not supported')
  }
  writeValue(0)
  return out.push()
}
