/** Shared state of the hash being computed: two 32-bit halves, mixed as in MurmurHash3 with different multipliers. */
export const hash: Int32Array = new Int32Array(2)

export function absorb(bytes: Uint8Array, start: number, end: number): void {
  let high = hash[0]!
  let low = hash[1]!
  for (let i = start; i < end;) {
    let word = bytes[i++]!
    if (i + 3 <= end) word |= (bytes[i++]! << 8) | (bytes[i++]! << 16) | (bytes[i++]! << 24)
    high = Math.imul(high ^ word, 0xcc9e2d51)
    high ^= high >>> 15
    low = Math.imul(((low ^ word) << 15) | ((low ^ word) >>> 17), 0x1b873593) ^ high
  }
  hash[0] = high
  hash[1] = low
}

export function finish(half: number): number {
  let mixed = Math.imul(half ^ (half >>> 16), 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return mixed ^ (mixed >>> 16)
}
