/*
 * CRC-32 with SIMD. WebAssembly has no carry-less multiplication, but x^300 + x^155 + x^117 + x^89 + 1 is a multiple of the
 * CRC's polynomial, and so is its eighth power. So the checksum stays the same if a byte is cleared and XORed into those
 * 145, 183, 211 and 300 places behind it. That moves a whole message into its last 300 bytes, and only these go through
 * tables (Russell, "Chorba: A novel CRC32 implementation", 2024).
 */
const reach: i32 = 300
/** `reach` and up to 15 bytes that fill no vector, rounded up. */
const tailBytes: i32 = 320
/** Long messages go in pieces that fit into the first-level cache. */
const pieceBytesMax: i32 = 16 << 10

/** Each byte as it was when it was cleared. Zeros lie before them. */
const moved: usize = memory.data(tailBytes + pieceBytesMax + tailBytes, 16) + tailBytes
const tail: usize = memory.data(tailBytes, 16)
/** Eight tables of 256 words, for slicing-by-8. */
const tables: usize = memory.data(8 << 10, 16)

for (let i: u32 = 0; i < 8 * 256; i++) {
  let state: u32 = i < 256 ? i : load<u32>(tables + 4 * (i - 256))
  for (let bit = 0; bit < 8; bit++) state = (state >> 1) ^ (-(state & 1) & 0xedb88320)
  store<u32>(tables + 4 * i, state)
}

/** `seed`: the CRC of the bytes before these, or 0. */
export function crc32(at: usize, length: i32, seed: u32): u32 {
  let state = ~seed
  while (length >= tailBytes + 64) {
    const piece = min(length, pieceBytesMax)
    state = byVectors(at, piece, state)
    at += piece
    length -= piece
  }
  return ~byTables(at, length, state)
}

/** What has been moved into the 16 bytes from place `i` on. */
function movedTo(i: i32): v128 {
  const from = moved - reach + i
  const far = v128.xor(v128.load(from), v128.load(from, reach - 211))
  return v128.xor(far, v128.xor(v128.load(from, reach - 183), v128.load(from, reach - 145)))
}

function byVectors(at: usize, length: i32, state: u32): u32 {
  const cleared = (length - reach) & ~15
  v128.store(moved, v128.xor(v128.load(at), i32x4(state, 0, 0, 0)))
  for (let i = 16; i < cleared; i += 16) v128.store(moved + i, v128.xor(v128.load(at + i), movedTo(i)))
  for (let i = cleared; i < length; i += 16) {
    v128.store(moved + i, i32x4.splat(0))
    v128.store(tail + i - cleared, v128.xor(v128.load(at + i), movedTo(i)))
  }
  return byTables(tail, length - cleared, 0)
}

function entry(table: i32, byte: u32): u32 {
  return load<u32>(tables + (table << 10) + ((byte & 255) << 2))
}

function byTables(at: usize, length: i32, state: u32): u32 {
  const end = at + length
  for (; at + 8 <= end; at += 8) {
    const low = load<u32>(at) ^ state
    const high = load<u32>(at, 4)
    state = entry(3, high) ^ entry(2, high >> 8) ^ entry(1, high >> 16) ^ entry(0, high >> 24)
    state ^= entry(7, low) ^ entry(6, low >> 8) ^ entry(5, low >> 16) ^ entry(4, low >> 24)
  }
  for (; at < end; at++) state = (state >> 8) ^ entry(0, state ^ load<u8>(at))
  return state
}
