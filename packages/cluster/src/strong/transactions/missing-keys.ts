import { notLent } from '../journal/command-view.js'

/** A run may want so many keys, or three times as many as it has. */
const countMin = 2048
const bytesMax = 1 << 20
/** Without a limit on their count, if it has listed keys: each further run would list them again. */
const listedBytesMax = 16 << 20
/** A script that waits for a key in a loop would never end. */
const usesPerKey = 16

/** The records that a run of a command has missed: rule 14 of docs/cluster/transactions.md. With any, the run does not count. */
export class MissingKeys {
  hasListed = false
  readonly #names = new Set<string>()
  readonly #countMax: number
  #bytes = 0
  #uses = 0

  /** `known`: how many keys the run has. */
  constructor(known: number) {
    this.#countMax = Math.max(countMin, 3 * known)
  }

  get size(): number {
    return this.#names.size
  }

  /** In the order of their first use. */
  get keys(): Uint8Array[] {
    return Array.from(this.#names, (name) => Buffer.from(name, 'latin1'))
  }

  /** Throws `notLent` when the run has guessed enough. */
  add(name: string): void {
    if (++this.#uses > usesPerKey * Math.max(this.#countMax, this.size)) throw notLent
    if (this.#names.has(name)) return
    if (this.hasListed ? this.#bytes > listedBytesMax : this.size >= this.#countMax || this.#bytes > bytesMax)
      throw notLent
    this.#names.add(name)
    this.#bytes += name.length
  }
}
