import { notLent } from '../journal/command-view.js'

/** A run may miss up to `countMin` keys, or three times as many as it already has, whichever is more. */
const countMin = 2048
const bytesMax = 1 << 20
/**
 * Size limit for the missed keys of a run that has listed keys. Such a run has no count limit, because each further run
 * would repeat the listing.
 */
const listedBytesMax = 16 << 20
/**
 * Average number of accesses allowed per missing key. Without this limit, a script that polls a missing key in a loop
 * would never end.
 */
const usesPerKey = 16

/**
 * Collects the keys that one run of a command has needed but did not have (rule 14). If there are any, the run is
 * discarded.
 */
export class MissingKeys {
  hasListed = false
  readonly #names = new Set<string>()
  readonly #countMax: number
  #bytes = 0
  #uses = 0

  /** `known` is the number of keys that the run already has. */
  constructor(known: number) {
    this.#countMax = Math.max(countMin, 3 * known)
  }

  get size(): number {
    return this.#names.size
  }

  /** The missed keys, in order of first use. */
  get keys(): Uint8Array[] {
    return Array.from(this.#names, (name) => Buffer.from(name, 'latin1'))
  }

  /** Records a missed key. Throws `notLent` to abort the run once it has exceeded a limit. */
  add(name: string): void {
    if (++this.#uses > usesPerKey * Math.max(this.#countMax, this.size)) throw notLent
    if (this.#names.has(name)) return
    if (this.hasListed ? this.#bytes > listedBytesMax : this.size >= this.#countMax || this.#bytes > bytesMax)
      throw notLent
    this.#names.add(name)
    this.#bytes += name.length
  }
}
