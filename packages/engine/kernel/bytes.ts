/**
 * Copies `length` bytes and returns the end of the copy. It works in 16-byte chunks, so it may overwrite up to 16 bytes
 * past that end.
 */
export function copy(to: usize, from: usize, length: i32): usize {
  let i = 0
  do {
    v128.store(to + i, v128.load(from + i))
    i += 16
  } while (i < length)
  return to + length
}

/** Returns the length of the common prefix of `a` and `b`, up to `most` bytes. */
export function sharedBytes(a: usize, b: usize, most: i32): i32 {
  let i = 0
  do {
    const differing = i8x16.bitmask(i8x16.eq(v128.load(a + i), v128.load(b + i))) ^ 0xffff
    if (differing !== 0) return min(i + ctz(differing), most)
    i += 16
  } while (i < most)
  return most
}

export function compare(a: usize, aBytes: i32, b: usize, bBytes: i32): i32 {
  const most = min(aBytes, bBytes)
  const shared = sharedBytes(a, b, most)
  return shared < most ? i32(load<u8>(a + shared)) - i32(load<u8>(b + shared)) : aBytes - bBytes
}

export function loadUint48(at: usize): i64 {
  return load<i64>(at) & 0xffff_ffff_ffff
}

function mixWord(word: u32): u32 {
  return rotl<u32>(word * 0xcc9e2d51, 15) * 0x1b873593
}

/** Computes the same MurmurHash3 key hash as src/bytes/key-hash.ts. */
export function hashKey(key: usize, length: i32): u32 {
  const wordsEnd = key + (length & ~3)
  let hash: u32 = 0
  for (let at = key; at < wordsEnd; at += 4) hash = rotl<u32>(hash ^ mixWord(load<u32>(at)), 13) * 5 + 0xe6546b64
  hash ^= mixWord(load<u32>(wordsEnd) & ~(-1 << (8 * (length & 3)))) ^ length
  hash = (hash ^ (hash >> 16)) * 0x85ebca6b
  hash = (hash ^ (hash >> 13)) * 0xc2b2ae35
  return hash ^ (hash >> 16)
}
