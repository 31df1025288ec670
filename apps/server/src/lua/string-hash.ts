/*
 * Patches Lua's string hash. Lua 5.1 samples at most 31 bytes of a string, with the step `(length >> 5) + 1`. Long keys
 * that differ only in a counter therefore collide, and a reply with many of them takes quadratic time. Redis 7 hashes
 * all bytes.
 */

/**
 * The WebAssembly bytecode of `length >> 5` in Lua's `luaS_newlstr`. The neighbouring instructions are included so that
 * a search of the binary finds the right place.
 */
const stepCode = Buffer.from('200221042002200241057622054b', 'hex')
const shiftAt = 9
const shift = 12

/**
 * Returns a copy of the module that hashes all bytes of a string shorter than 4 KiB, and 2 to 4 KiB of a longer one.
 */
export function withLongerHashes(module: Uint8Array): Uint8Array {
  const changed = Buffer.from(module)
  const at = changed.indexOf(stepCode)
  if (at < 0) throw new Error('the Lua interpreter has an unknown hash function')
  changed[at + shiftAt] = shift
  return changed
}
