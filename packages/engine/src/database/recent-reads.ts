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
  #numbers = new Float64Array()
  #mask = 0

  /** `now`: see `WalkedPart.timeOf`. */
  constructor(store: Store, now: () => number) {
    this.#store = store
    this.#now = now
  }

  /** Notes the reads of the store from now on. It keeps what it knows, unless the limit needs a larger table. */
  start(limit: number): void {
    const sets = Math.min(Math.max(2 ** Math.floor(Math.log2(limit / 256)), setsMin), setsMax)
    if (sets * numbersPerSet > this.#numbers.length) {
      this.#numbers = new Float64Array(sets * numbersPerSet)
      this.#mask = sets - 1
    }
    this.#store.onRead = this.#note
  }

  stop(): void {
    this.#store.onRead = undefined
    this.#numbers = new Float64Array()
  }

  /** 0: it is not known. */
  timeOf(hash: number): number {
    const at = this.#placeOf(hash)
    return this.#numbers[at] === hash ? this.#numbers[at + 1]! : 0
  }

  readonly #note = (source: Uint8Array, start: number, end: number): void => {
    if (isHiddenKey(source, start, end)) return
    const hash = hashKey(source, start, end)
    const at = this.#placeOf(hash)
    this.#numbers[at] = hash
    this.#numbers[at + 1] = this.#now()
  }

  #placeOf(hash: number): number {
    const numbers = this.#numbers
    const first = (hash & this.#mask) * numbersPerSet
    let oldest = first
    for (let at = first; at < first + numbersPerSet; at += 2) {
      if (numbers[at] === hash) return at
      if (numbers[at + 1]! < numbers[oldest + 1]!) oldest = at
    }
    return oldest
  }
}

/** For background work: its reads must not keep keys from being evicted. */
export function unnoticed<T>(store: Pick<Store, 'onRead'>, read: () => T): T {
  const { onRead } = store
  if (onRead === undefined) return read()
  store.onRead = undefined
  try {
    return read()
  } finally {
    store.onRead = onRead
  }
}
