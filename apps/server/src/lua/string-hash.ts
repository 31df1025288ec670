/*
 * Lua 5.1 hashes at most 31 bytes of a string: its step is `(length >> 5) + 1`. Long keys that differ only in a counter then collide,
 * and a reply with many of them takes quadratic time. Redis 7 hashes all bytes.
 */

/** `length >> 5` in `luaS_newlstr`, with the instructions around it. */
const stepCode = Buffer.from('200221042002200241057622054b', 'hex')
const shiftAt = 9
const shift = 12

/** The same module, which hashes all bytes of a string shorter than 4 KiB, and 2 to 4 KiB of a longer one. */
export function withLongerHashes(module: Uint8Array): Uint8Array {
  const changed = Buffer.from(module)
  const at = changed.indexOf(stepCode)
  if (at < 0) throw new Error('the Lua interpreter has an unknown hash function')
  changed[at + shiftAt] = shift
  return changed
}
