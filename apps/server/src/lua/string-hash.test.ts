import { expect, test } from 'vitest'
import { Lua, writeText } from './lua.js'

test('strings that differ only in a counter take work in line with their number', () => {
  const workFor = (count: number) => {
    const lua = new Lua()
    lua.c.lua_createtable(lua.state, count, 0)
    for (let i = 1; i <= count; i++) {
      writeText(`${i}`.padEnd(200, 'x'), lua.memory, lua.scratch)
      lua.c.lua_pushlstring(lua.state, lua.scratch, 200)
      lua.c.lua_rawseti(lua.state, -2, i)
    }
    return lua.workDone
  }
  expect(workFor(8000) / workFor(2000)).toBeLessThan(5)
})
