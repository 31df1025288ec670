/** A rank depends on at most so many bytes of the key. */
const placesMax = 8
/** Ranks stay 32-bit integers. */
const ranksMax = 2 ** 30

export interface RankDigits {
  /**
   * The ranks of all 256 bytes, for each place. A byte that the sample does not have in that place has `~r` instead,
   * where `r` bytes of the sample are less.
   */
  readonly ranks: Int16Array
  /** How much a digit of place `p` counts is `weights[p + 1]`. `weights[0]` is how many numbers there are. */
  readonly weights: Int32Array
}

/**
 * The sample is the slices `bytes[starts[i], ends[i])`. Uses only as many bytes of a key as it takes to have `wanted`
 * different numbers.
 */
export function rankDigits(bytes: Uint8Array, starts: Uint32Array, ends: Uint32Array, wanted: number): RankDigits {
  const ranks = new Int16Array(placesMax << 8)
  const radices: number[] = []
  for (let place = 0, numbers = 1; place < placesMax && numbers < wanted; place++) {
    const occurs = new Uint8Array(256)
    for (let i = 0; i < starts.length; i++) if (starts[i]! + place < ends[i]!) occurs[bytes[starts[i]! + place]!] = 1
    let radix = 0
    for (let byte = 0; byte < 256; byte++) ranks[(place << 8) | byte] = occurs[byte] ? radix++ : ~radix
    if (radix === 0 || numbers * radix > ranksMax) break
    numbers *= radix
    radices.push(radix)
  }
  const weights = new Int32Array(radices.length + 1).fill(1)
  for (let place = radices.length; place > 0; place--) weights[place - 1] = weights[place]! * radices[place - 1]!
  return { ranks: ranks.slice(0, radices.length << 8), weights }
}

/**
 * Maps keys to numbers in the order of the keys, for an interpolation search. The numbers of keys like those of a
 * sample are spread evenly, whatever alphabet the keys are written in. Each of the first bytes of a key counts as its
 * rank among the bytes that the sample has in that place, and these ranks are the digits of the number. If bytes
 * counted as they are, hexadecimal digits would use only a sixteenth of the values of a byte, and two of them a 256th.
 * (This is an order-preserving code as in Zhang et al., "Order-Preserving Key Compression for In-Memory Search Trees",
 * 2020, with the simplest dictionary.)
 *
 * Different keys may have the same rank: those that differ only after these first bytes, or in bytes that the sample
 * does not have.
 */
export class KeyRank {
  readonly #ranks: Int16Array
  readonly #weights: Int32Array
  readonly #places: number

  constructor({ ranks, weights }: RankDigits) {
    this.#ranks = ranks
    this.#weights = weights
    this.#places = weights.length - 1
  }

  get byteLength(): number {
    return this.#ranks.byteLength
  }

  of(bytes: Uint8Array, start: number, end: number): number {
    const ranks = this.#ranks
    const weights = this.#weights
    const places = Math.min(this.#places, end - start)
    let number = 0
    for (let place = 0; place < places; place++) {
      const rank = ranks[(place << 8) | bytes[start + place]!]!
      const weight = weights[place + 1]!
      // The sample does not have this byte here. The key comes before all keys with the next greater byte.
      if (rank < 0) return number + ~rank * weight
      number += rank * weight
    }
    return number
  }
}
