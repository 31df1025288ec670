import { copy } from './bytes'

/**
 * Decompresses a value to `target`. Returns false if the value is malformed or does not decompress to `size` bytes.
 * Mirrors src/lsm/table/value-decoder.ts.
 */
export function decompress(
  dictionary: usize,
  dictionaryBytes: i32,
  stored: usize,
  storedBytes: i32,
  target: usize,
  size: i32,
): bool {
  let at = stored
  let to = target
  const end = at + storedBytes
  const limit = target + size
  while (at < end) {
    const token: i32 = load<u8>(at++)
    let literals = token >> 4
    for (let byte = literals === 15 ? 255 : 0; byte === 255; literals += byte) {
      if (at >= end) return false
      byte = load<u8>(at++)
    }
    if (literals > i32(end - at) || literals > i32(limit - to)) return false
    to = copy(to, at, literals)
    at += literals
    if (at === end) break
    if (at + 2 > end) return false
    const distance: i32 = load<u16>(at)
    at += 2
    let matched = (token & 15) + 4
    for (let byte = matched === 19 ? 255 : 0; byte === 255; matched += byte) {
      if (at >= end) return false
      byte = load<u8>(at++)
    }
    const inDictionary = distance - i32(to - target)
    if (distance === 0 || matched > i32(limit - to) || inDictionary > dictionaryBytes) return false
    if (inDictionary > 0) {
      const part = min(matched, inDictionary)
      to = copy(to, dictionary + dictionaryBytes - inDictionary, part)
      matched -= part
      if (matched === 0) continue
    }
    if (distance >= 16) to = copy(to, to - distance, matched)
    else for (const matchEnd = to + matched; to < matchEnd; to++) store<u8>(to, load<u8>(to - distance))
  }
  return to === limit
}
