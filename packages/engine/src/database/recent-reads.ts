import { hashKey } from '../bytes/key-hash.js'
import { isHiddenKey } from '../hidden-key-format.js'
import type { Store } from '../store.js'

/** Four pairs of a hash and a time: one cache line. */
const numbersPerSet = 8
const setsMin = 1 << 12
const setsMax = 1 << 20

/** When keys were last read, by their hash. A new key takes the place of the oldest of four. */
export class RecentReads {
  readonly #store: Store
  readonly #now: () => number
  #table = new Float64Array()
  #mask = 0

  /** `now`: see `WalkScope.timeOf`. */
  constructor(store: Store, now: () => number) {
    this.#store = store
    this.#now = now
  }

  /** Notes the reads of the store from now on. It keeps what it knows, unless the limit needs a larger table. */
  start(limit: number): void {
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

  /** 0: it is not known. */
  timeOf(hash: number): number {
    const at = this.#slotOf(hash)
    return this.#table[at] === hash ? this.#table[at + 1]! : 0
  }

  readonly #recordRead = (source: Uint8Array, start: number, end: number): void => {
    if (isHiddenKey(source, start, end)) return
    const hash = hashKey(source, start, end)
    const at = this.#slotOf(hash)
    this.#table[at] = hash
    this.#table[at + 1] = this.#now()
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

/** For background work: its reads must not keep keys from being evicted. */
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
