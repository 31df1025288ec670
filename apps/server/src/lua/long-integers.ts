import { readDigits, toInt64, toUint64 } from './c-numbers.js'
import { type Lua, luaType } from './lua.js'

const conversion = /%([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?([\s\S])/g
const bases: Record<string, number> = { d: 10, i: 10, u: 10, o: 8, x: 16, X: 16 }
const int32Max = 2 ** 31 - 1

/**
 * Wraps the library functions that use a C `long`, so that they behave as with 64 bits. In WebAssembly a `long` has
 * only 32 bits, which would break `string.format('%d', milliseconds)`. The globals table must be at the top of the
 * stack.
 */
export function useLongIntegers(lua: Lua): void {
  lua.wrap('tonumber', (original) => {
    // Fast path for plain digits. The C library parses numbers with 128-bit floats, which WebAssembly emulates in
    // software.
    if (lua.top === 1 && lua.type(1) === luaType.string) {
      const start = lua.stringStart(1)
      const value = readDigits(lua.memory, start, start + lua.stringLength)
      if (value >= 0) return lua.push(value)
    }
    const base = lua.integerArgument(2, 10)
    original()
    return base === 10 || lua.isAbsent(-1) ? 1 : lua.push(unsignedOf(lua.text(1)!, base))
  })
  wrapIntArguments(lua, 'select', 1)
  wrapIntArguments(lua, 'unpack', 2, 3)
  lua.pushField('table', luaType.table)
  lua.wrap('insert', (original) => {
    // Only the three-argument form has a position. With two arguments, the second is the value.
    if (lua.top === 3) truncateToInt32(lua, 2)
    return original()
  })
  wrapIntArguments(lua, 'remove', 2)
  wrapIntArguments(lua, 'concat', 3, 4)
  lua.pop()
  lua.pushField('string', luaType.table)
  lua.wrap('format', (original) => {
    formatIntegers(lua)
    return original()
  })
  wrapPositionArguments(lua, 'sub', 2, 3)
  wrapPositionArguments(lua, 'byte', 2, 3)
  wrapPositionArguments(lua, 'find', 3)
  wrapPositionArguments(lua, 'match', 3)
  wrapIntArguments(lua, 'gsub', 4)
  wrapIntArguments(lua, 'rep', 2)
  lua.pop()
}

const argumentWrapper =
  (change: (lua: Lua, index: number) => void) =>
  (lua: Lua, name: string, ...indexes: number[]): void =>
    lua.wrap(name, (original) => {
      for (const index of indexes) change(lua, index)
      return original()
    })

/** Truncates an argument to 32 bits, as 64-bit Lua does when it casts a `long` to an `int`. */
function truncateToInt32(lua: Lua, index: number): void {
  const value = lua.number(index)
  if (!(Math.abs(value) <= int32Max)) lua.replace(index, Number(BigInt.asIntN(32, toInt64(value))))
}

const wrapIntArguments = argumentWrapper(truncateToInt32)

/**
 * Wraps a string function to clamp its position arguments to 32 bits. All positions beyond the end of a string are
 * equivalent.
 */
const wrapPositionArguments = argumentWrapper((lua, index) => {
  const position = lua.number(index)
  if (position > int32Max && position < 2 ** 63) lua.replace(index, int32Max)
})

/** Parses a valid number like a 64-bit `strtoul`. */
function unsignedOf(text: string, base: number): number {
  const value = Number.parseInt(text, base)
  if (Math.abs(value) >= 2 ** 64) return 2 ** 64
  return value < 0 ? 2 ** 64 + value : Math.abs(value)
}

/**
 * Preformats the `string.format` arguments that are negative or too large for a 32-bit `long`, and changes their
 * integer conversions to `%s`.
 */
function formatIntegers(lua: Lua): void {
  const format = lua.textArgument(1)
  let changed = ''
  let copied = 0
  let index = 1
  for (const match of format.matchAll(conversion)) {
    const [specifier, flags, width, precision, letter] = match
    lua.addWork(50)
    if (letter === '%') continue
    if (++index > lua.top) break
    const value = lua.number(index)
    if (bases[letter!] === undefined || (value > -1 && value <= int32Max)) continue
    lua.replace(index, integerText(value, letter!, flags!, Number(width), precision))
    changed += `${format.slice(copied, match.index)}%s`
    copied = match.index + specifier.length
  }
  if (copied > 0) lua.replace(1, changed + format.slice(copied))
}

function integerText(value: number, letter: string, flags: string, width: number, precision?: string): string {
  const isSigned = letter === 'd' || letter === 'i'
  const integer = isSigned ? toInt64(value) : toUint64(value)
  let digits = (integer < 0n ? -integer : integer).toString(bases[letter]).padStart(Number(precision ?? 0), '0')
  let prefix = ''
  if (isSigned) prefix = integer < 0n ? '-' : (['+', ' '].find((sign) => flags.includes(sign)) ?? '')
  else if (flags.includes('#') && letter === 'o') digits = digits.replace(/^0?/, '0')
  else if (flags.includes('#') && letter !== 'u' && integer !== 0n) prefix = `0${letter}`
  if (letter === 'X') digits = digits.toUpperCase()
  if (flags.includes('-')) return (prefix + digits).padEnd(width)
  if (flags.includes('0') && precision === undefined) digits = digits.padStart(width - prefix.length, '0')
  return (prefix + digits).padStart(width)
}
