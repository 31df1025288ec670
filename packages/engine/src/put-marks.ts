import { hashKey } from './bytes/key-hash.js'

/** A mark is forgotten when so many other keys have got one after it, at the earliest. */
const keysMin = 1 << 18

/** Small enough to need no memory of its own as the key of a map. */
export const markedHash = (source: Uint8Array, start: number, end: number): number => hashKey(source, start, end) >>> 2

/**
 * Tells whether a key without a record has had one in between. The mark of a key stays the same until the key is put.
 * Only hashes are kept, and not for ever, so a mark may also change without a put. It never comes back.
 */
export class PutMarks {
  #newer = new Map<number, number>()
  #older = new Map<number, number>()
  #count = 0

  /** From 1 up. `hash`: see `markedHash`. */
  markOf(hash: number): number {
    const existing = this.#newer.get(hash)
    if (existing !== undefined) return existing
    const mark = this.#older.get(hash) ?? ++this.#count
    if (this.#newer.size >= keysMin) {
      this.#older = this.#newer
      this.#newer = new Map()
    }
    this.#newer.set(hash, mark)
    return mark
  }

  /** Call it for each key that is put. */
  notePut(source: Uint8Array, start: number, end: number): void {
    if (this.#newer.size === 0 && this.#older.size === 0) return
    const hash = markedHash(source, start, end)
    this.#newer.delete(hash)
    this.#older.delete(hash)
  }

  /** Any key may have been put. */
  clear(): void {
    this.#newer.clear()
    this.#older.clear()
  }
}
