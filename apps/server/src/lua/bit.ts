import type { Library, Lua } from './lua.js'

const scratch = new DataView(new ArrayBuffer(8))

/**
 * Converts an argument to a 32-bit integer, as Lua BitOp does. Adding 2^52 + 2^51 rounds the number and leaves the
 * integer in the low 32 bits of the double.
 */
function bits(lua: Lua, index: number): number {
  scratch.setFloat64(0, lua.numberArgument(index) + (2 ** 52 + 2 ** 51))
  return scratch.getInt32(4)
}

const unary = (operate: (a: number) => number) => (lua: Lua) => lua.push(operate(bits(lua, 1)))
const binary = (operate: (a: number, b: number) => number) => (lua: Lua) =>
  lua.push(operate(bits(lua, 1), bits(lua, 2)))
const variadic = (operate: (a: number, b: number) => number) => (lua: Lua) => {
  let result = bits(lua, 1)
  for (let index = lua.top; index > 1; index--) result = operate(result, bits(lua, index))
  return lua.push(result)
}

/** The functions of Lua BitOp. */
export const bitLibrary: Library = {
  tobit: unary((a) => a),
  bnot: unary((a) => ~a),
  bswap: unary((a) => (a >>> 24) | ((a >>> 8) & 0xff00) | ((a & 0xff00) << 8) | (a << 24)),
  band: variadic((a, b) => a & b),
  bor: variadic((a, b) => a | b),
  bxor: variadic((a, b) => a ^ b),
  lshift: binary((a, b) => a << b),
  rshift: binary((a, b) => (a >>> b) | 0),
  arshift: binary((a, b) => a >> b),
  rol: binary((a, b) => (a << b) | (a >>> -b)),
  ror: binary((a, b) => (a >>> b) | (a << -b)),
  tohex(lua) {
    const all = (bits(lua, 1) >>> 0).toString(16).padStart(8, '0')
    const count = lua.top < 2 ? 8 : bits(lua, 2)
    return lua.push((count < 0 ? all.toUpperCase() : all).substring(8 - Math.abs(count)))
  },
}
