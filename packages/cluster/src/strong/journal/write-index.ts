import { markedHash, sameSlices } from '@caskade/engine'

/** A write in a write list, whose key is `writes[keyStart, keyEnd)`. */
export interface IndexedWrite<Write> {
  readonly writes: Uint8Array
  readonly keyStart: number
  readonly keyEnd: number
  /** A write of another key with the same hash. */
  next: Write | undefined
}

/** Finds the latest write of each key. Unlike a `Map` by key, it makes no string of any. */
export class WriteIndex<Write extends IndexedWrite<Write>> {
  /** Number of keys. */
  size = 0
  readonly #byHash = new Map<number, Write>()

  find(source: Uint8Array, start: number, end: number): Write | undefined {
    let write = this.#byHash.get(markedHash(source, start, end))
    while (write !== undefined && !hasKey(write, source, start, end)) write = write.next
    return write
  }

  /** Adds a write, in place of any earlier one of its key. */
  set(write: Write): void {
    const { writes, keyStart, keyEnd } = write
    const hash = markedHash(writes, keyStart, keyEnd)
    write.next = this.#without(this.#byHash.get(hash), writes, keyStart, keyEnd)
    this.#byHash.set(hash, write)
    this.size++
  }

  delete({ writes, keyStart, keyEnd }: Write): void {
    const hash = markedHash(writes, keyStart, keyEnd)
    const rest = this.#without(this.#byHash.get(hash), writes, keyStart, keyEnd)
    if (rest === undefined) this.#byHash.delete(hash)
    else this.#byHash.set(hash, rest)
  }

  clear(): void {
    this.#byHash.clear()
    this.size = 0
  }

  /** Removes a key from the chain that begins with `first`, and returns the chain's new start. */
  #without(first: Write | undefined, source: Uint8Array, start: number, end: number): Write | undefined {
    let before: Write | undefined
    let write = first
    for (; write !== undefined && !hasKey(write, source, start, end); write = write.next) before = write
    if (write === undefined) return first
    this.size--
    if (before === undefined) return write.next
    before.next = write.next
    return first
  }
}

const hasKey = (write: IndexedWrite<unknown>, source: Uint8Array, start: number, end: number): boolean =>
  sameSlices(write.writes, write.keyStart, write.keyEnd, source, start, end)
