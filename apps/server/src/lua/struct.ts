import { floatOf, integerOf, toUint64 } from './c-numbers.js'
import type { Library, Lua } from './lua.js'
import { StringBuilder } from './string-builder.js'

interface Field {
  readonly letter: string
  readonly size: number
  readonly isLittleEndian: boolean
  /** Number of padding bytes before the field, for alignment. */
  readonly padding: number
}

const sizes: Record<string, number> = {
  b: 1,
  B: 1,
  h: 2,
  H: 2,
  i: 4,
  I: 4,
  l: 8,
  L: 8,
  T: 8,
  f: 4,
  d: 8,
  x: 1,
  c: 1,
  s: 0,
}
const integerBytesMax = 32

/**
 * Yields the fields of the format string in argument 1. `position` returns the offset at which the previous field
 * ended.
 */
function* fields(lua: Lua, position: () => number): Generator<Field> {
  let isLittleEndian = true
  let alignment = 1
  for (const [option] of lua.textArgument(1).matchAll(/[ciI!]\d+|[^ ]/g)) {
    lua.growStack()
    const letter = option[0]!
    const size = option.length > 1 ? Number(option.slice(1)) : sizes[letter]
    if (size !== undefined && size >= 2 ** 31) lua.fail('integral size overflow')
    if (letter === '<' || letter === '>') isLittleEndian = letter === '<'
    else if (letter === '!') {
      alignment = size ?? 8
      if (!Number.isInteger(Math.log2(alignment))) lua.fail(`alignment ${alignment} is not a power of 2`)
    } else if (size === undefined) lua.badArgument(1, `invalid format option '${letter}'`)
    else if (letter !== 'c' && size > integerBytesMax)
      lua.fail(`integral size ${size} is larger than limit of ${integerBytesMax}`)
    else {
      const unit = letter === 'c' || size === 0 ? 1 : Math.min(size, alignment)
      yield { letter, size, isLittleEndian, padding: (unit - (position() & (unit - 1))) & (unit - 1) }
    }
  }
}

function pack(lua: Lua): number {
  const out = new StringBuilder(lua)
  let index = 2
  lua.textArgument(1)
  // Push a nil, so that errors report a missing argument as nil, as in Redis.
  lua.push(undefined)
  for (const { letter, size, isLittleEndian, padding } of fields(lua, () => out.length)) {
    out.integer(0n, padding)
    if (letter === 'x') out.byte(0)
    else if (letter === 's') out.text(`${lua.textArgument(index++)}\0`)
    else if (letter === 'c') {
      const text = lua.textArgument(index++)
      if (text.length < size) lua.badArgument(index, 'string too short')
      out.text(size === 0 ? text : text.slice(0, size))
    } else if (letter === 'f' || letter === 'd') out.float(lua.numberArgument(index++), size, isLittleEndian)
    else out.integer(toUint64(lua.numberArgument(index++)), size, isLittleEndian)
  }
  return out.push()
}

function unpack(lua: Lua): number {
  lua.textArgument(1)
  const data = lua.textArgument(2)
  const cursor = { at: lua.integerArgument(3, 1) - 1 }
  if (cursor.at === -1) lua.badArgument(3, 'offset must be 1 or greater')
  const { top } = lua
  const take = (size: number) => {
    if (!(cursor.at >= 0 && size >= 0 && cursor.at + size <= data.length)) lua.badArgument(2, 'data string too short')
    cursor.at += size
    return data.slice(cursor.at - size, cursor.at)
  }
  // Check the offset first, so that an invalid offset is reported before an invalid format.
  take(0)
  for (const { letter, size, isLittleEndian, padding } of fields(lua, () => cursor.at)) {
    cursor.at += padding
    const text = take(size)
    if (letter === 's') {
      const end = data.indexOf('\0', cursor.at)
      if (end < 0) lua.fail('unfinished string in data')
      lua.push(take(end + 1 - cursor.at).slice(0, -1))
    } else if (letter === 'c' && size === 0) {
      if (lua.top === top || !lua.c.lua_isnumber(lua.state, -1)) lua.fail("format 'c0' needs a previous size")
      const length = Math.trunc(lua.number(-1))
      lua.pop()
      lua.push(take(length))
    } else if (letter === 'c') lua.push(text)
    else if (letter !== 'x') {
      const bytes = Buffer.from(text, 'latin1')
      if (isLittleEndian) bytes.reverse()
      lua.push(letter === 'f' || letter === 'd' ? floatOf(bytes) : integerOf(bytes, letter === letter.toLowerCase()))
    }
  }
  lua.push(cursor.at + 1)
  return lua.top - top
}

function size(lua: Lua): number {
  let total = 0
  for (const field of fields(lua, () => total)) {
    if (field.letter === 's') lua.badArgument(1, "option 's' has no fixed size")
    if (field.letter === 'c' && field.size === 0) lua.badArgument(1, "option 'c0' has no fixed size")
    total += field.padding + field.size
  }
  return lua.push(total)
}

/** The `struct` library, which converts between Lua values and binary structures. */
export const structLibrary: Library = { pack, unpack, size }
