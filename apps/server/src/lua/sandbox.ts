import { bitLibrary } from './bit.js'
import { cjsonLibrary, type JsonSettings } from './cjson.js'
import { cmsgpackLibrary } from './cmsgpack.js'
import { useLongIntegers } from './long-integers.js'
import { globalsIndex, type Library, type Lua, luaType } from './lua.js'
import { protectGlobals } from './read-only-tables.js'
import { structLibrary } from './struct.js'

const allResults = -1
const randomMax = 2 ** 31 - 1

/**
 * Installs the globals that scripts have in Redis, and pushes the real globals table. Only the caller can modify that
 * table, since scripts see a read-only proxy.
 */
export function openSandbox(lua: Lua, redis: Library, json: () => JsonSettings, random: () => number): void {
  const { c } = lua
  for (const open of [c.luaopen_base, c.luaopen_table, c.luaopen_string, c.luaopen_math]) {
    lua.pushFunction(() => open(lua.state))
    c.lua_call(lua.state, 0, 0)
  }
  lua.pushCopy(globalsIndex)
  // Remove file and console access, and `newproxy`, with which a script could leave a finaliser that runs during a
  // later script.
  for (const name of ['dofile', 'loadfile', 'print', 'newproxy']) {
    lua.push(undefined)
    lua.setField(name)
  }
  lua.setFields({ pcall, load, loadstring })
  lua.wrap('setfenv', (original) => {
    lua.isTainted = true
    return original()
  })
  lua.wrap('collectgarbage', (original) => {
    lua.isTainted ||= /^(stop|set)/.test(lua.text(1) ?? '')
    return original()
  })
  lua.wrap('unpack', (original) => (unpacksTooMany(lua) ? lua.fail('too many results to unpack') : original()))
  useLongIntegers(lua)
  lua.pushField('math', luaType.table)
  lua.setFields(randomFunctions(random()))
  lua.pop()
  const cjson = { ...cjsonLibrary(json), null: null }
  const libraries = { redis, cjson, cmsgpack: cmsgpackLibrary, bit: bitLibrary, struct: structLibrary }
  for (const [name, library] of Object.entries(libraries)) {
    lua.pushTable()
    lua.setFields(library)
    lua.setField(name)
  }
  protectGlobals(lua)
}

/** Whether the result count would overflow in `unpack`, which would then corrupt Lua's memory (CVE-2025-46817). */
function unpacksTooMany(lua: Lua): boolean {
  if (lua.type(1) !== luaType.table || lua.top === 1) return false
  const { c, state } = lua
  const first = lua.isAbsent(2) ? 1 : c.lua_tointeger(state, 2)
  const last = lua.isAbsent(3) ? c.lua_objlen(state, 1) : c.lua_tointeger(state, 3)
  return last - first + 1 >= 2 ** 31
}

/** Lua's `pcall`, except that an error of the form `{err = text}` is returned as `text`, as in Redis. */
function pcall(lua: Lua): number {
  if (lua.top === 0) lua.badArgument(1, 'value expected')
  const { c, state } = lua
  const isOk = c.lua_pcall(state, lua.top - 1, allResults, 0) === 0
  lua.growStack()
  if (!isOk && lua.type(-1) === luaType.table && lua.pushField('err', luaType.string)) c.lua_replace(state, 1)
  lua.push(isOk)
  c.lua_insert(state, 1)
  return lua.top
}

function compile(lua: Lua, source: string, defaultName: string): number {
  if (lua.compile(source, lua.isAbsent(2) ? defaultName : lua.textArgument(2))) return 1
  lua.push(undefined)
  lua.c.lua_insert(lua.state, -2)
  return 2
}

function loadstring(lua: Lua): number {
  const source = lua.textArgument(1)
  return compile(lua, source, source)
}

/**
 * Lua's `load`, except that it reads all chunks before compiling, because no script code may run during compilation
 * (CVE-2025-49844).
 */
function load(lua: Lua): number {
  lua.c.luaL_checktype(lua.state, 1, luaType.function)
  lua.top = 2
  lua.push('')
  for (;;) {
    lua.pushCopy(1)
    lua.c.lua_call(lua.state, 0, 1)
    if (!lua.text(-1)) return compile(lua, lua.text(3)!, '=(load)')
    lua.c.lua_concat(lua.state, 2)
  }
}

/**
 * Returns `math.random` and `math.randomseed`, based on C's `lrand48` so that a seed gives the same numbers as in
 * Redis. `start`, in [0, 1), sets the initial state.
 */
function randomFunctions(start: number): Library {
  let state = BigInt(Math.floor(start * 2 ** 48))
  return {
    randomseed(lua) {
      state = (BigInt(lua.integerArgument(1) >>> 0) << 16n) | 0x330en
      return 0
    },
    random(lua) {
      state = BigInt.asUintN(48, state * 0x5deece66dn + 11n)
      const fraction = (Number(state >> 17n) % randomMax) / randomMax
      const { top } = lua
      if (top === 0) return lua.push(fraction)
      if (top > 2) lua.fail('wrong number of arguments')
      const low = top === 1 ? 1 : lua.integerArgument(1) | 0
      const high = lua.integerArgument(top) | 0
      if (low > high) lua.badArgument(top, 'interval is empty')
      return lua.push(Math.floor(fraction * (high - low + 1)) + low)
    },
  }
}
