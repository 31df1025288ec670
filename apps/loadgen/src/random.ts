/**
 * A seeded pseudo-random number generator: xoshiro128** (Blackman and Vigna). Its 128 bits of state suffice for a long
 * run and for choosing among 10^10 items, which 32 bits would not. It is not cryptographically secure.
 */
export class Random {
  #a: number
  #b: number
  #c: number
  #d: number

  /**
   * Creates a generator from `seed`, a non-negative safe integer. `stream` selects one of the seed's independent
   * sequences, for example one per connection, and is 0 by default.
   */
  constructor(seed: number, stream = 0) {
    let state =
      Math.imul(seed | 0, 0x9e3779b1) ^
      Math.imul(Math.floor(seed / 2 ** 32), 0x85ebca6b) ^
      Math.imul(stream, 0x632be5ab)
    const splitmix = () => {
      state = (state + 0x9e3779b9) | 0
      let z = state
      z = Math.imul(z ^ (z >>> 16), 0x21f0aaad)
      z = Math.imul(z ^ (z >>> 15), 0x735a2d97)
      return z ^ (z >>> 15)
    }
    this.#a = splitmix()
    this.#b = splitmix()
    this.#c = splitmix()
    this.#d = splitmix() | 1
  }

  /** Returns a uniformly distributed integer in [0, 2^32). */
  nextUint32(): number {
    const b = this.#b
    let result = Math.imul(b, 5)
    result = Math.imul((result << 7) | (result >>> 25), 9)
    const t = b << 9
    this.#c ^= this.#a
    this.#d ^= b
    this.#b ^= this.#c
    this.#a ^= this.#d
    this.#c ^= t
    this.#d = (this.#d << 11) | (this.#d >>> 21)
    return result >>> 0
  }

  /** Returns a uniformly distributed number in [0, 1), with 53 random bits. */
  nextFloat(): number {
    return ((this.nextUint32() >>> 5) * 0x4000000 + (this.nextUint32() >>> 6)) / 2 ** 53
  }

  /** Returns a uniformly distributed integer in [0, bound). */
  below(bound: number): number {
    return Math.floor(this.nextFloat() * bound)
  }

  /** Returns true with the given probability, from 0 to 1. */
  chance(probability: number): boolean {
    return this.nextFloat() < probability
  }

  /** Returns a uniformly chosen element of `choices`, which must not be empty. */
  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!
  }
}
