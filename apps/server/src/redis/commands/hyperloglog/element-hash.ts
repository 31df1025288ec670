import { indexBits, rankMax, registerCount } from './hyperloglog-format.js'

/*
 * Austin Appleby's MurmurHash64A with Redis's seed. Each 64-bit number is held as two 32-bit halves, because BigInt
 * arithmetic allocates.
 */

const seed = 0xadc83b19 | 0
const factorHigh = 0xc6a4a793 | 0
const factorLow = 0x5bd1e995

/** Hashes a HyperLogLog element to a register index and a rank. One instance is reused for all elements. */
export class ElementHash {
  #high = 0
  #low = 0

  compute(bytes: Uint8Array, start: number, end: number): this {
    this.#setProduct(0, end - start)
    this.#low ^= seed
    let at = start
    for (; at + 8 <= end; at += 8) {
      const high = this.#high
      const low = this.#low
      this.#setProduct(halfAt(bytes, at + 4, end), halfAt(bytes, at, end))
      this.#setProduct(this.#high, this.#foldedLow)
      this.#setProduct(this.#high ^ high, this.#low ^ low)
    }
    if (at < end) this.#setProduct(this.#high ^ halfAt(bytes, at + 4, end), this.#low ^ halfAt(bytes, at, end))
    this.#setProduct(this.#high, this.#foldedLow)
    this.#low = this.#foldedLow
    return this
  }

  get index(): number {
    return this.#low & (registerCount - 1)
  }

  /** The 1-based position of the lowest set bit above the index bits. */
  get rank(): number {
    const rest = this.#low >>> indexBits
    if (rest !== 0) return lowestOne(rest)
    return this.#high === 0 ? rankMax : 32 - indexBits + lowestOne(this.#high)
  }

  /** The low half of `x ^ (x >> 47)`. The high half equals that of `x`. */
  get #foldedLow(): number {
    return this.#low ^ (this.#high >>> 15)
  }

  #setProduct(high: number, low: number): void {
    this.#low = Math.imul(low, factorLow)
    // The floating-point product has an error far below 2 ** 31, so rounding gives the exact carry.
    const carry = Math.round(((low >>> 0) * factorLow - (this.#low >>> 0)) / 2 ** 32)
    this.#high = (carry + Math.imul(high, factorLow) + Math.imul(low, factorHigh)) | 0
  }
}

const lowestOne = (half: number): number => 32 - Math.clz32(half & -half)

/** Reads a little-endian 32-bit integer, treating bytes from `end` on as zeros. */
function halfAt(bytes: Uint8Array, start: number, end: number): number {
  let half = 0
  for (let at = Math.min(start + 4, end) - 1; at >= start; at--) half = (half << 8) | bytes[at]!
  return half
}
