import { compareBytes } from '../bytes/bytes.js'
import { checkScan } from '../interface/arguments.js'
import type { Entry, ReadOptions, Scan, ScanOptions, Store } from '../interface/store.js'
import { scanFromIterator } from '../store-parts/scan-iterator.js'

/** Sorts the scans of an unordered store, so that the same tests run on ordered and unordered stores. */
export function inKeyOrder<T extends Store>(store: T): T {
  if (store.capabilities.ordered) return store
  const scan = (options: ScanOptions & ReadOptions = {}): Scan => scanFromIterator(new SortedScan(store, options))
  return new Proxy(store, {
    get(target, name) {
      if (name === 'scan') return scan
      const member: unknown = Reflect.get(target, name)
      return typeof member === 'function' ? member.bind(target) : member
    },
  })
}

class SortedScan implements Iterator<Entry, undefined> {
  readonly #iterator: Iterator<Entry>
  readonly #reverse: boolean
  readonly #limit: number
  #sorted: Entry[] | undefined
  #next = 0

  constructor(store: Store, options: ScanOptions & ReadOptions) {
    checkScan(options)
    const { limit, ...unlimited } = options
    this.#iterator = store.scan(unlimited)[Symbol.iterator]()
    this.#reverse = options.reverse ?? false
    this.#limit = limit ?? Infinity
  }

  next(): IteratorResult<Entry, undefined> {
    this.#sorted ??= this.#sort()
    if (this.#next >= Math.min(this.#limit, this.#sorted.length)) return { done: true, value: undefined }
    return { done: false, value: this.#sorted[this.#next++]! }
  }

  return(): IteratorResult<Entry, undefined> {
    this.#iterator.return?.()
    this.#sorted = []
    return { done: true, value: undefined }
  }

  #sort(): Entry[] {
    const all = [...{ [Symbol.iterator]: () => this.#iterator }].sort((a, b) => compareBytes(a.key, b.key))
    return this.#reverse ? all.reverse() : all
  }
}
