import { hashKey } from '../bytes/key-hash.js'

/**
 * `PutMarks` remembers the number (mark) by which it detects puts of a key until at least this many other keys have
 * been added after it.
 */
const keysMin = 1 << 18

/**
 * Hashes a key for `PutMarks`. The result has 30 bits, so that V8 stores it as a `Map` key without a heap allocation.
 */
export const markedHash = (source: Uint8Array, start: number, end: number): number => hashKey(source, start, end) >>> 2

/**
 * Detects whether an absent key was written and deleted again between two checks, as Redis's `WATCH` requires. A key's
 * mark is a number that changes whenever the key is put, and never returns to an earlier value. Only a bounded number
 * of key hashes is kept, so a mark can also change without a put.
 */
export class PutMarks {
  #newer = new Map<number, number>()
  #older = new Map<number, number>()
  #count = 0

  /**
   * Returns a positive integer (the key's mark) that changes whenever the key is put. `hash` is the key's `markedHash`.
   */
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

  /**
   * Records a put of the key `source[start, end)`, so that `markOf` returns a new number for it. Call it for every put.
   */
  notePut(source: Uint8Array, start: number, end: number): void {
    if (this.#newer.size === 0 && this.#older.size === 0) return
    const hash = markedHash(source, start, end)
    this.#newer.delete(hash)
    this.#older.delete(hash)
  }

  /**
   * Makes `markOf` return a new number for every key, as if all keys had been put. Call it after a write whose keys are
   * not reported individually, such as an ingest.
   */
  clear(): void {
    this.#newer.clear()
    this.#older.clear()
  }
}
