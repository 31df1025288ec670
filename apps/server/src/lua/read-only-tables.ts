import { globalsIndex, type Lua, luaType } from './lua.js'

const readOnly = 'Attempt to modify a readonly table'

/**
 * Makes the globals and the libraries read-only, so that no script can affect later ones. Scripts see only proxies:
 * empty tables whose metatables read from the real tables. The real globals table must be at the top of the stack, and
 * stays there.
 */
export function protectGlobals(lua: Lua): void {
  const { c } = lua
  /** Registry references to the real tables, by the address of their proxies. */
  const tables = new Map<number, number>()
  const tableOfArgument = () => tables.get(lua.tableAddress(1))

  /**
   * Replaces the table at the top of the stack with a proxy. `pushPublicMetatable` pushes the value that `getmetatable`
   * returns for the proxy.
   */
  const protect = (pushPublicMetatable: () => unknown = () => lua.push(false)) => {
    const table = lua.ref()
    lua.pushTable()
    tables.set(lua.tableAddress(-1), table)
    lua.pushTable()
    lua.setFields({ __newindex: () => lua.fail(readOnly) })
    lua.pushRef(table)
    lua.setField('__index')
    pushPublicMetatable()
    lua.setField('__metatable')
    c.lua_setmetatable(lua.state, -2)
  }

  // Wrap the functions that ignore metatables: writes to a read-only proxy must fail, and reads must go to the real
  // table behind the proxy.
  const guardWrite = (original: () => number) => {
    if (tableOfArgument() === undefined) return original()
    lua.push(readOnly)
    return lua.raise()
  }
  const redirectRead = (original: () => number) => {
    const table = tableOfArgument()
    if (table !== undefined) {
      lua.pushRef(table)
      c.lua_replace(lua.state, 1)
    }
    return original()
  }
  for (const name of ['rawset', 'setmetatable']) lua.wrap(name, guardWrite)
  for (const name of ['rawget', 'next']) lua.wrap(name, redirectRead)
  lua.pushField('table', luaType.table)
  lua.wrap('insert', guardWrite)
  lua.pop()
  // `pairs` holds its own reference to `next` as an upvalue, so replace that with the wrapper too.
  lua.pushField('pairs', luaType.function)
  lua.pushName('next')
  c.lua_rawget(lua.state, globalsIndex)
  c.lua_setupvalue(lua.state, -2, 1)
  lua.pop()

  // Replace each library table, and `_G`, with a read-only proxy.
  lua.forEachPair(() => {
    if (lua.type(-1) !== luaType.table) return
    const isGlobals = lua.text(-2) === '_G'
    const pushEmpty = () => {
      lua.pushTable()
      protect()
    }
    lua.pushCopy(-2)
    lua.pushCopy(-2)
    protect(isGlobals ? pushEmpty : undefined)
    c.lua_rawset(lua.state, globalsIndex)
  })

  // Protect the string metatable too, because its `__index` would expose the real `string` library.
  const pushStringMetatable = () => {
    lua.pushTable()
    lua.pushName('string')
    c.lua_rawget(lua.state, globalsIndex)
    lua.setField('__index')
  }
  lua.push('')
  pushStringMetatable()
  pushStringMetatable()
  protect()
  lua.setField('__metatable')
  c.lua_setmetatable(lua.state, -2)
  lua.pop()

  lua.pushTable()
  lua.setFields({ __index: () => lua.fail(`Script attempted to access nonexistent global variable '${lua.text(2)}'`) })
  c.lua_setmetatable(lua.state, -2)
  lua.pushField('_G', luaType.table)
  c.lua_replace(lua.state, globalsIndex)
}
