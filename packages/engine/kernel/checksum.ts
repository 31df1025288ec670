/*
 * CRC-32 with SIMD (Russell, "Chorba: A novel CRC32 implementation", 2024).
 *
 * WebAssembly has no carry-less multiplication. However, x^300 + x^155 + x^117 + x^89 + 1 is a multiple of the CRC
 * polynomial, and so is its eighth power. The checksum therefore stays the same if a byte is zeroed and XORed into the
 * bytes 145, 183, 211 and 300 positions later. Repeating this folds a message into its last 300 bytes, and only those
 * need table lookups.
 */
const reach: i32 = 300
/**
 * Size of the buffer for the end of a message, into which all earlier bytes are XORed: `reach` bytes, plus up to 15
 * bytes that do not fill a SIMD vector, rounded up.
 */
const tailBytes: i32 = 320
/** Long messages are processed in chunks of this size, which fit into the L1 cache. */
const pieceBytesMax: i32 = 16 << 10

/**
 * Scratch buffer with the value that each message byte had when it was XORed into the later bytes. The memory before
 * the buffer holds zeros.
 */
const moved: usize = memory.data(tailBytes + pieceBytesMax + tailBytes, 16) + tailBytes
const tail: usize = memory.data(tailBytes, 16)
/** Eight lookup tables of 256 words each, for slicing-by-8. */
const tables: usize = memory.data(8 << 10, 16)

for (let i: u32 = 0; i < 8 * 256; i++) {
  let state: u32 = i < 256 ? i : load<u32>(tables + 4 * (i - 256))
  for (let bit = 0; bit < 8; bit++) state = (state >> 1) ^ (-(state & 1) & 0xedb88320)
  store<u32>(tables + 4 * i, state)
}

/** Returns the CRC-32 of `length` bytes. `seed` is the CRC of the preceding bytes, or 0. */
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

/**
 * Returns the value to XOR into the 16 message bytes at offset `i`: the XOR of the `moved` bytes that lie 145, 183, 211
 * and 300 positions earlier.
 */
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
