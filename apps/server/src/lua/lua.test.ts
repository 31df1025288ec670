import { expect, test } from 'vitest'
import { Lua, luaType } from './lua.js'
import { blackBit, callLayout, stateLayout, tableLayout, valueLayout } from './memory-layout.js'

// Compares the direct memory accesses of `Lua` with the C API, so that a different interpreter build cannot break them
// unnoticed.

const collector = { collect: 2, step: 5, setStepSize: 7 }

/** Returns an interpreter with the given Lua expressions evaluated onto its stack. */
function withValues(values: string): Lua {
  const lua = new Lua()
  expect(lua.compile(`return ${values}`, 'test')).toBe(true)
  lua.c.lua_call(lua.state, 0, -1)
  return lua
}

test('values are read as C reads them', () => {
  const lua = withValues("nil, true, false, 0, -1.5, '', '12', 'a\\0b', {}, function() end")
  const { c, state } = lua
  expect(lua.top).toBe(10)
  for (let index = -10; index <= 11; index += index === -1 ? 2 : 1) {
    const type = c.lua_type(state, index)
    expect(lua.type(index)).toBe(type)
    expect(lua.boolean(index)).toBe(c.lua_toboolean(state, index) === 1)
    expect(lua.number(index)).toBe(c.lua_tonumber(state, index))
    expect(lua.tableAddress(index)).toBe(type === luaType.table ? c.lua_topointer(state, index) : 0)
    expect(lua.stringStart(index)).toBe(c.lua_tolstring(state, index, 0))
  }
  expect([5, 6, 8].map((index) => lua.text(index))).toEqual(['-1.5', '', 'a\0b'])
})

test('pushed values are equal to those of Lua, also after a collection', () => {
  const lua = withValues(
    "function(a, b, c, d, e, f) return a == 'na' .. 'me' and b == 2^40 and c == true and d == false and e == 'x' and f == nil end",
  )
  lua.pushName('name')
  lua.pop()
  lua.c.lua_gc(lua.state, collector.collect, 0)
  lua.pushName('name')
  for (const value of [2 ** 40, true, false, 'x', 'dropped']) lua.push(value)
  lua.top = 6
  lua.top = 7
  expect(lua.c.lua_gettop(lua.state)).toBe(7)
  lua.c.lua_call(lua.state, 6, 1)
  expect(lua.boolean(1)).toBe(true)
})

test('the limit of the stack is where C puts it', () => {
  const lua = new Lua()
  const word = (address: number) => lua.view.getInt32(address, true)
  lua.c.lua_checkstack(lua.state, 500)
  const limit = word(word(lua.state + stateLayout.call) + callLayout.limit)
  expect(limit - word(lua.state + stateLayout.top)).toBe(500 * valueLayout.bytes)
})

test.each([
  ['{}', false, [0, 0, 0]],
  ['{7, 8}', false, [7, 8, 0]],
  ['{7, [3] = 9}', true, [7, 0, 9]],
  ['{a = 1, b = nil, c = nil}', true, [0, 0, 0]],
])('both parts of the table %s are found', (table, mayHaveFields, elements) => {
  const lua = withValues(table)
  expect(lua.mayHaveFields()).toBe(mayHaveFields)
  for (const position of [1, 2, 3]) lua.pushElement(1, position)
  expect([2, 3, 4].map((index) => lua.number(index))).toEqual(elements)
})

test('elements that are set while the collector runs stay alive', () => {
  const count = 2000
  const lua = new Lua()
  const { c, state } = lua
  c.lua_gc(state, collector.setStepSize, 1)
  lua.pushTable(count)
  let black = 0
  for (let position = 1; position <= count; position++) {
    c.lua_gc(state, collector.step, 0)
    lua.push(`element ${position}`)
    if (lua.view.getUint8(lua.tableAddress(1) + tableLayout.marked) & blackBit) black++
    lua.setElement(position)
  }
  expect(black).toBeGreaterThan(0)
  for (let position = 1; position <= count; position++) {
    c.lua_rawgeti(state, 1, position)
    expect(lua.text(2)).toBe(`element ${position}`)
    lua.pop()
  }
})
