/* Offsets in the structures of Lua 5.1 (lobject.h, lstate.h) in WebAssembly. lua.test.ts compares them with the C API. */

/** `TValue`. It begins with a number, a boolean or an address. */
export const valueLayout = { type: 8, bytes: 16 } as const
/** `lua_State`: the addresses of its first free value, of the first argument, and of the running call. */
export const stateLayout = { top: 8, base: 12, call: 20 } as const
/** `CallInfo`: the address up to which the call may push. */
export const callLayout = { limit: 8 } as const
/** `TString` */
export const stringLayout = { length: 12, bytes: 16 } as const
/** `Table`. `elements` and `pairs` are the addresses of its array part and its hash part. A pair begins with its value. */
export const tableLayout = { marked: 5, pairCountLog: 7, elements: 12, pairs: 16, elementCount: 28 } as const
/** The garbage collector has been through a table with this mark, so it must hear of new values in it. */
export const blackBit = 4
