import { compareSlices, sharedLength, u32At } from '../../bytes/bytes.js'
import { type RecordCursor, seekBefore } from '../record-cursor.js'

/**
 * The leading bytes of the range's common prefix, as 32-bit words for fast comparison. All `RangeMerge` instances share
 * this array.
 */
const prefixWords = new Int32Array(16)

/**
 * A merging iterator for the narrow key range of an index query. Cursors are dropped as they leave the range, so few
 * remain, and key comparisons skip the range's common prefix. The versions of a key are adjacent, but in no particular
 * order.
 *
 * Only the most recently created instance may be used, because all instances share `prefixWords`.
 */
export class RangeMerge {
  /** Length of the prefix that all keys in the range share. */
  readonly prefixLength: number
  readonly #wordCount: number
  readonly #lower: Uint8Array
  readonly #upper: Uint8Array
  readonly #reverse: boolean
  /** The cursors that are within the range, sorted so that the last one holds the current record. */
  readonly #cursors: RecordCursor[] = []

  /** Creates a merging iterator for the keys in `[lower, upper)`. `lower` must be less than `upper`. */
  constructor(lower: Uint8Array, upper: Uint8Array, reverse: boolean) {
    this.#lower = lower
    this.#upper = upper
    this.#reverse = reverse
    this.prefixLength = sharedLength(lower, 0, lower.length, upper, 0, upper.length)
    this.#wordCount = Math.min(this.prefixLength >> 2, prefixWords.length)
    for (let i = 0; i < this.#wordCount; i++) prefixWords[i] = u32At(lower, 4 * i)
  }

  add(cursors: readonly RecordCursor[]): void {
    for (const cursor of cursors) {
      if (this.#reverse) seekBefore(cursor, this.#upper)
      else cursor.seek(this.#lower, 0, this.#lower.length)
      this.#insert(cursor)
    }
  }

  get current(): RecordCursor | undefined {
    const cursors = this.#cursors
    return cursors.length === 0 ? undefined : cursors[cursors.length - 1]
  }

  next(): void {
    const cursor = this.#cursors.pop()!
    if (this.#reverse) cursor.previous()
    else cursor.next()
    this.#insert(cursor)
  }

  #isInRange({ keyBytes, keyView, keyStart, keyEnd }: RecordCursor): boolean {
    const count = this.#wordCount
    if (keyEnd - keyStart < this.prefixLength) return false
    for (let i = 0; i < count; i++) if (keyView.getInt32(keyStart + 4 * i, true) !== prefixWords[i]) return false
    const bound = this.#reverse ? this.#lower : this.#upper
    const order = compareSlices(keyBytes, keyStart + 4 * count, keyEnd, bound, 4 * count, bound.length)
    return this.#reverse ? order >= 0 : order < 0
  }

  #insert(cursor: RecordCursor): void {
    if (!cursor.valid || !this.#isInRange(cursor)) return
    const { keyBytes, keyStart, keyEnd } = cursor
    const reverse = this.#reverse
    const { prefixLength } = this
    const cursors = this.#cursors
    let at = cursors.push(cursor) - 1
    for (; at > 0; at--) {
      const other = cursors[at - 1]!
      const order = compareSlices(
        keyBytes,
        keyStart + prefixLength,
        keyEnd,
        other.keyBytes,
        other.keyStart + prefixLength,
        other.keyEnd,
      )
      if (reverse ? order >= 0 : order <= 0) break
      cursors[at] = other
    }
    cursors[at] = cursor
  }
}
