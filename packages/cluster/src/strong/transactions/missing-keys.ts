import { notLent } from '../journal/command-view.js'

/**
 * Limits how many keys that have not been fetched yet one execution of a command may ask for. The limit is `countMin`,
 * or three times the number of keys already fetched, whichever is more.
 */
const countMin = 2048
const bytesMax = 1 << 20
/**
 * If a command has scanned a key range, one execution may ask for any number of keys that have not been fetched yet, up
 * to this total size. The usual limit on their number would cause extra executions, each of which would repeat the
 * scan.
 */
const listedBytesMax = 16 << 20
/**
 * Average number of accesses that one execution of a command may make to each key that has not been fetched yet.
 * Without this limit, a script that polls such a key in a loop would never end.
 */
const usesPerKey = 16

/**
 * Collects the keys that one execution of a command has used before their records were fetched (transactions.md, rule
 * 14). If there are any, that execution is discarded, and the command runs again once they are fetched.
 */
export class MissingKeys {
  hasListed = false
  readonly #names = new Set<string>()
  readonly #countMax: number
  #bytes = 0
  #uses = 0

  /** `known` is the number of keys that have already been fetched for the command. */
  constructor(known: number) {
    this.#countMax = Math.max(countMin, 3 * known)
  }

  get size(): number {
    return this.#names.size
  }

  /** The keys that the command has used before their records were fetched, in order of first use. */
  get keys(): Uint8Array[] {
    return Array.from(this.#names, (name) => Buffer.from(name, 'latin1'))
  }

  /**
   * Records a key that is needed but not fetched. Throws `notLent` to abort the command's execution once it has
   * exceeded a limit.
   */
  add(name: string): void {
    if (++this.#uses > usesPerKey * Math.max(this.#countMax, this.size)) throw notLent
    if (this.#names.has(name)) return
    if (this.hasListed ? this.#bytes > listedBytesMax : this.size >= this.#countMax || this.#bytes > bytesMax)
      throw notLent
    this.#names.add(name)
    this.#bytes += name.length
  }
}
