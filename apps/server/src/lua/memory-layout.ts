/*
 * Field offsets of the Lua 5.1 structs (lobject.h, lstate.h) in the WebAssembly build. lua.test.ts checks them against
 * the C API.
 */

/** Layout of `TValue`. The payload at offset 0 is a number, a boolean or an address. */
export const valueLayout = { type: 8, bytes: 16 } as const
/** Layout of `lua_State`: pointers to the first free stack slot, the first argument, and the current `CallInfo`. */
export const stateLayout = { top: 8, base: 12, call: 20 } as const
/** Layout of `CallInfo`. `limit` points to the end of the stack space that the call may use. */
export const callLayout = { limit: 8 } as const
/** Layout of `TString`. The string's bytes follow the header. */
export const stringLayout = { length: 12, bytes: 16 } as const
/**
 * Layout of `Table`. `elements` points to the array part, and `pairs` to the hash part, whose nodes each begin with the
 * value.
 */
export const tableLayout = { marked: 5, pairCountLog: 7, elements: 12, pairs: 16, elementCount: 28 } as const
/**
 * The garbage collector's mark for a table that it has already traversed. Writes to such a table need the C API's write
 * barrier.
 */
export const blackBit = 4
