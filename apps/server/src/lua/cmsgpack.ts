import { type Library, type Lua, luaType, type ValueSource } from './lua.js'
import { StringBuilder } from './string-builder.js'

/**
 * MessagePack type markers. Where a type comes in several widths, only the narrowest is listed. Adding 1 to the marker
 * doubles the width: `uint8 + 1` is uint16.
 */
const marker = {
  ...{ shortMap: 0x80, shortArray: 0x90, shortString: 0xa0, nil: 0xc0, false: 0xc2, true: 0xc3, float32: 0xca },
  ...{ uint8: 0xcc, int8: 0xd0, extension: 0xd4, string8: 0xd9, array16: 0xdc, map16: 0xde, negative: 0xe0 },
}
/** Maximum nesting depth. Deeper tables are packed as nil. */
const depthMax = 16

/**
 * Writes a type marker and an integer. `code` is the marker for a width of `size` bytes. If the value does not fit, the
 * width is doubled until it does.
 */
function packInteger(out: StringBuilder, value: number, code: number, size: number): void {
  if (value >= 256 ** size || value < -(256 ** size) / 2) packInteger(out, value, code + 1, 2 * size)
  else {
    out.byte(code)
    out.integer(BigInt(value), size)
  }
}

function packNumber(out: StringBuilder, value: number): void {
  if (!Number.isInteger(value) || value >= 2 ** 63 || value < -(2 ** 63)) {
    const isShort = Math.fround(value) === value
    out.byte(isShort ? marker.float32 : marker.float32 + 1)
    out.float(value, isShort ? 4 : 8)
  } else if (value >= -32 && value < 128) out.byte(value)
  else packInteger(out, value, value < 0 ? marker.int8 : marker.uint8, 1)
}

function packValue(lua: Lua, out: StringBuilder, index: number, depth: number): void {
  const type = lua.type(index)
  if (type === luaType.number) packNumber(out, lua.number(index))
  else if (type === luaType.boolean) out.byte(lua.boolean(index) ? marker.true : marker.false)
  else if (type === luaType.string) {
    const start = lua.stringStart(index)
    const length = lua.stringLength
    if (length < 32) out.byte(marker.shortString + length)
    else packInteger(out, length, marker.string8, 1)
    out.slice(start, start + length)
  } else if (type === luaType.table && depth < depthMax) {
    lua.growStack()
    lua.pushCopy(index)
    packTable(lua, out, depth + 1)
    lua.pop()
  } else out.byte(marker.nil)
}

function packTable(lua: Lua, out: StringBuilder, depth: number): void {
  const { count, highest } = lua.measureTable()
  const isArray = count === highest
  if (count < 16) out.byte((isArray ? marker.shortArray : marker.shortMap) + count)
  else packInteger(out, count, isArray ? marker.array16 : marker.map16, 2)
  if (isArray)
    for (let position = 1; position <= count; position++) {
      lua.pushElement(-1, position)
      packValue(lua, out, -1, depth)
      lua.pop()
    }
  else
    lua.forEachPair(() => {
      packValue(lua, out, -2, depth)
      packValue(lua, out, -1, depth)
    })
}

function pack(lua: Lua): number {
  if (lua.top === 0) lua.badArgument(0, 'MessagePack pack needs input.')
  const out = new StringBuilder(lua)
  for (let index = 1; index <= lua.top; index++) packValue(lua, out, index, 0)
  return out.push()
}

/**
 * Decodes MessagePack in place, from a string in Lua's memory. The string must stay on the stack, so that it is not
 * collected.
 */
class Unpacker implements ValueSource {
  at: number
  readonly #lua: Lua
  readonly #end: number

  constructor(lua: Lua, start: number, end: number) {
    this.at = start
    this.#lua = lua
    this.#end = end
  }

  /**
   * Decodes and pushes one value. Tables may be nested 4,000 deep, so each level must use only one JavaScript stack
   * frame.
   */
  pushValue(): void {
    const code = this.#integer(1, false)
    const count = this.#countOf(code)
    if (count < 0) return void this.#pushScalar(code)
    const lua = this.#lua
    const isMap = code < marker.shortArray || code >= marker.map16
    // Grow a map entry by entry, as Redis does, because the iteration order in `pairs` and `cjson.encode` depends on
    // how the table grew.
    if (isMap) lua.pushTable()
    for (let filled = isMap ? 0 : lua.beginList(count, this); filled < count; filled++) {
      lua.growStack()
      if (isMap) this.pushValue()
      else lua.pushNumber(filled + 1)
      this.pushValue()
      lua.setPair()
    }
  }

  /** Returns the number of entries in an array or map, or -1 if `code` marks another type. */
  #countOf(code: number): number {
    if (code >= marker.shortMap && code < marker.shortString) return code & 15
    return code >= marker.array16 && code < marker.negative ? this.#integer(2 << (code & 1), false) : -1
  }

  #pushScalar(code: number): void {
    const lua = this.#lua
    if (code < marker.shortMap) lua.pushNumber(code)
    else if (code < marker.nil) this.#pushString(code & 31)
    else if (code === marker.nil) lua.push(undefined)
    else if (code === marker.false || code === marker.true) lua.push(code === marker.true)
    else if (code >= marker.negative) lua.pushNumber(code - 256)
    else if (code >= marker.string8) this.#pushString(this.#integer(1 << (code - marker.string8), false))
    else if (code >= marker.extension || code < marker.float32) lua.fail('Bad data format in input.')
    else if (code >= marker.uint8) lua.pushNumber(this.#integer(1 << (code & 3), code >= marker.int8))
    else
      lua.pushNumber(code === marker.float32 ? lua.view.getFloat32(this.#take(4)) : lua.view.getFloat64(this.#take(8)))
  }

  /** Consumes `size` bytes, and returns their address. */
  #take(size: number): number {
    const { at } = this
    if (size > this.#end - at) this.#lua.fail('Missing bytes in input.')
    this.at = at + size
    return at
  }

  #integer(size: number, isSigned: boolean): number {
    const { view } = this.#lua
    const at = this.#take(size)
    if (size === 1) return isSigned ? view.getInt8(at) : view.getUint8(at)
    if (size === 2) return isSigned ? view.getInt16(at) : view.getUint16(at)
    const high = isSigned ? view.getInt32(at) : view.getUint32(at)
    return size === 4 ? high : high * 2 ** 32 + view.getUint32(at + 4)
  }

  #pushString(length: number): void {
    this.#lua.pushSlice(this.#take(length), length)
  }
}

/**
 * Pushes the offset of the remaining input (-1 at its end), followed by up to `limit` values. If `limit` and `offset`
 * are both 0, pushes all values and no offset.
 */
function unpack(lua: Lua, limit: number, offset: number): number {
  const start = lua.stringArgument(1)
  const length = lua.stringLength
  if (!(offset >= 0 && limit >= 0))
    lua.fail(`Invalid request to unpack with offset of ${offset} and limit of ${length}.`)
  if (offset > length) lua.fail(`Start offset ${offset} greater than input length ${length}.`)
  const end = start + length
  const unpacker = new Unpacker(lua, start + offset, end)
  const isAll = limit === 0 && offset === 0
  let count = 0
  for (lua.top = 1; unpacker.at < end && (isAll || count < limit); count++) {
    lua.growStack()
    unpacker.pushValue()
  }
  if (isAll) return count
  lua.replace(1, unpacker.at === end ? -1 : unpacker.at - start)
  return count + 1
}

/** The functions of lua-cmsgpack. */
export const cmsgpackLibrary: Library = {
  pack,
  unpack: (lua) => unpack(lua, 0, 0),
  unpack_one: (lua) => unpack(lua, 1, lua.integerArgument(2, 0)),
  unpack_limit: (lua) => unpack(lua, lua.integerArgument(2), lua.integerArgument(3, 0)),
}
