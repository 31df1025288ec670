// Branch-free varint coding. A table's varints have at most eight bytes, so each is read and written as one 64-bit
// word. A byte-by-byte loop would often be mispredicted, because the encoded lengths of sequence numbers and timestamps
// vary between records.

const topBits: u64 = 0x8080_8080_8080_8080

/** Returns the length of the varint at `at`, or 9 if it is longer than eight bytes. */
export function varintBytes(at: usize): i32 {
  return (i32(ctz(~load<u64>(at) & topBits)) >> 3) + 1
}

export function loadVarint(at: usize): i64 {
  let word = load<u64>(at)
  const ends = ~word & topBits
  word &= ends ^ (ends - 1)
  word = (word & 0x007f_007f_007f_007f) | ((word & 0x7f00_7f00_7f00_7f00) >> 1)
  word = (word & 0x0000_3fff_0000_3fff) | ((word & 0x3fff_0000_3fff_0000) >> 2)
  return (word & 0x0fff_ffff) | ((word >> 32) << 28)
}

export function loadDifference(at: usize): i64 {
  const zigzag = loadVarint(at)
  return (zigzag >> 1) ^ -(zigzag & 1)
}

/** Writes a varint and returns its end address. It always overwrites eight bytes. */
export function storeVarint(at: usize, value: u64): usize {
  let word = (value & 0x0fff_ffff) | ((value >> 28) << 32)
  word = (word & 0x0000_3fff_0000_3fff) | ((word << 2) & 0x3fff_0000_3fff_0000)
  word = (word & 0x007f_007f_007f_007f) | ((word << 1) & 0x7f00_7f00_7f00_7f00)
  const zeros = clz(word | 1)
  store<u64>(at, word | (topBits & (u64.MAX_VALUE >> zeros)))
  return at + 8 - (i32(zeros) >> 3)
}

export function storeDifference(at: usize, difference: i64): usize {
  return storeVarint(at, (difference << 1) ^ (difference >> 63))
}

/** Like `storeVarint`, with a fast path for numbers that fit in one byte. */
export function storeLength(at: usize, length: i32): usize {
  if (length >= 128) return storeVarint(at, length)
  store<u8>(at, length)
  return at + 1
}
