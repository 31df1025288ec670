import { sameSlices } from '../bytes/bytes.js'
import { hashKey } from '../bytes/key-hash.js'
import type { Store } from '../interface/store.js'
import { isHiddenKey } from '../keys/hidden-key-format.js'

/**
 * Array elements in each set (bucket) of the set-associative table. A set holds four pairs of a key hash and a last
 * read time, and fills one CPU cache line.
 */
const numbersPerSet = 8
const setsMin = 1 << 12
const setsMax = 1 << 20

export const hasPrefix = (source: Uint8Array, start: number, end: number, prefix: Uint8Array): boolean =>
  end - start >= prefix.length && sameSlices(source, start, start + prefix.length, prefix, 0, prefix.length)

/**
 * Tracks when keys were last read, for LRU eviction. It is a four-way set-associative table of key hashes, in which a
 * new key replaces the least recently read key of its set.
 */
export class RecentReads {
  readonly #store: Store
  readonly #now: () => number
  #table = new Float64Array()
  #mask = 0
  #prefixes: readonly Uint8Array[] | undefined

  /**
   * `now` returns the current logical time. It must be comparable with the records' sequence numbers or versions
   * (`WalkScope.timeOf`), because eviction compares read times with write times.
   */
  constructor(store: Store, now: () => number) {
    this.#store = store
    this.#now = now
  }

  /**
   * Starts tracking the store's reads, with a table sized for `limit` bytes of records. Existing entries are kept unless
   * the table has to grow. With `prefixes`, other keys are not tracked, because they would displace those.
   */
  start(limit: number, prefixes?: readonly Uint8Array[]): void {
    this.#prefixes = prefixes
    const sets = Math.min(Math.max(2 ** Math.floor(Math.log2(limit / 256)), setsMin), setsMax)
    if (sets * numbersPerSet > this.#table.length) {
      this.#table = new Float64Array(sets * numbersPerSet)
      this.#mask = sets - 1
    }
    this.#store.onRead = this.#recordRead
  }

  stop(): void {
    this.#store.onRead = undefined
    this.#table = new Float64Array()
  }

  /** Returns the time at which the key with this hash was last read, or 0 if unknown. */
  timeOf(hash: number): number {
    const at = this.#slotOf(hash)
    return this.#table[at] === hash ? this.#table[at + 1]! : 0
  }

  readonly #recordRead = (source: Uint8Array, start: number, end: number): void => {
    if (isHiddenKey(source, start, end) || !this.#isTracked(source, start, end)) return
    const hash = hashKey(source, start, end)
    const at = this.#slotOf(hash)
    this.#table[at] = hash
    this.#table[at + 1] = this.#now()
  }

  #isTracked(source: Uint8Array, start: number, end: number): boolean {
    const prefixes = this.#prefixes
    if (prefixes === undefined) return true
    for (let i = 0; i < prefixes.length; i++) if (hasPrefix(source, start, end, prefixes[i]!)) return true
    return false
  }

  #slotOf(hash: number): number {
    const table = this.#table
    const first = (hash & this.#mask) * numbersPerSet
    let oldest = first
    for (let at = first; at < first + numbersPerSet; at += 2) {
      if (table[at] === hash) return at
      if (table[at + 1]! < table[oldest + 1]!) oldest = at
    }
    return oldest
  }
}

/** Runs `read` without recording its reads for LRU, so that background work does not protect keys from eviction. */
export function withoutReadTracking<T>(store: Pick<Store, 'onRead'>, read: () => T): T {
  const { onRead } = store
  if (onRead === undefined) return read()
  store.onRead = undefined
  try {
    return read()
  } finally {
    store.onRead = onRead
  }
}
