import { compareSlices } from '../../bytes/bytes.js'
import { keyLengthAt } from '../../log/segment-format.js'
import { recordKeyStart, type SegmentBytes } from '../../log/segment-record.js'
import type { SortedRun } from './sorted-run.js'

/** Ranges shorter than this are insertion-sorted. */
const shortRange = 16
/**
 * Number of key bytes that the sort packs into one number (a sort word) for comparison. Six bytes plus a three-bit
 * length are exactly representable in a double.
 */
const wordBytes = 6
/**
 * A special value for the three-bit length that the sort packs into one number with six key bytes. It means that the
 * key is longer than those six bytes.
 */
const moreBytes = 7

/**
 * Sorts record offsets in place by ascending key, and within a key by descending offset (newest first).
 *
 * The algorithm is multikey quicksort (Bentley and Sedgewick, 1997) on six key bytes at a time. Those bytes are cached
 * in a typed array, so most comparisons do not touch the records. Pass the offsets in ascending order, so that records
 * are read sequentially.
 */
export function sortRecords(segment: SegmentBytes, offsets: Uint32Array): void {
  if (offsets.length > 1) new RecordSort(segment, offsets).sort()
}

/** Compares the records at offsets `a` and `b` by ascending key, and for equal keys puts the newer one first. */
export function compareRecords({ bytes, view }: SegmentBytes, a: number, b: number): number {
  let aAt = recordKeyStart(view, a)
  let bAt = recordKeyStart(view, b)
  const aEnd = aAt + view.getUint16(a + keyLengthAt, true)
  const bEnd = bAt + view.getUint16(b + keyLengthAt, true)
  // Skip equal bytes four at a time, because neighbouring keys often share long prefixes.
  while (aAt + 4 <= aEnd && bAt + 4 <= bEnd && view.getInt32(aAt, true) === view.getInt32(bAt, true)) {
    aAt += 4
    bAt += 4
  }
  return compareSlices(bytes, aAt, aEnd, bytes, bAt, bEnd) || b - a
}

class RecordSort {
  readonly #segment: SegmentBytes
  readonly #offsets: Uint32Array
  /**
   * Each record's current sort key, as one number: `8 * prefix + length`. `prefix` is the next six bytes of the
   * record's key, as a zero-padded big-endian integer. `length` is the number of key bytes in `prefix`, or `moreBytes`
   * if the key continues after them.
   *
   * A key thus sorts before longer keys that start with it. If two keys end within these six bytes and have equal
   * numbers, they are identical.
   */
  readonly #words: Float64Array

  constructor(segment: SegmentBytes, offsets: Uint32Array) {
    this.#segment = segment
    this.#offsets = offsets
    this.#words = new Float64Array(offsets.length)
  }

  sort(): void {
    this.#loadWords(0, this.#offsets.length, 0)
    this.#sortRange(0, this.#offsets.length, 0)
  }

  #loadWords(low: number, high: number, depth: number): void {
    const { bytes, view } = this.#segment
    for (let i = low; i < high; i++) {
      const offset = this.#offsets[i]!
      const start = recordKeyStart(view, offset) + depth
      const left = view.getUint16(offset + keyLengthAt, true) - depth
      if (left >= wordBytes) {
        const word = view.getUint32(start, false) * 0x1_0000 + view.getUint16(start + 4, false)
        this.#words[i] = word * 8 + (left === wordBytes ? wordBytes : moreBytes)
      } else {
        let word = 0
        for (let b = 0; b < wordBytes; b++) word = word * 256 + (b < left ? bytes[start + b]! : 0)
        this.#words[i] = word * 8 + left
      }
    }
  }

  #swap(i: number, j: number): void {
    const offset = this.#offsets[i]!
    this.#offsets[i] = this.#offsets[j]!
    this.#offsets[j] = offset
    const word = this.#words[i]!
    this.#words[i] = this.#words[j]!
    this.#words[j] = word
  }

  #medianWord(low: number, high: number): number {
    const a = this.#words[low]!
    const b = this.#words[(low + high) >>> 1]!
    const c = this.#words[high - 1]!
    return a < b ? Math.max(a, Math.min(b, c)) : Math.max(b, Math.min(a, c))
  }

  /**
   * Three-way partition that leaves the elements equal to the pivot in `[less, greater)`. They are parked at both ends
   * during the pass (Bentley and McIlroy, "Engineering a sort function", 1993). Elements that are already in order are
   * not moved.
   */
  #partition(low: number, high: number, pivot: number): { less: number; greater: number } {
    const words = this.#words
    let equalLow = low
    let left = low
    let right = high - 1
    let equalHigh = high - 1
    for (;;) {
      for (; left <= right && words[left]! <= pivot; left++) if (words[left] === pivot) this.#swap(equalLow++, left)
      for (; left <= right && words[right]! >= pivot; right--)
        if (words[right] === pivot) this.#swap(equalHigh--, right)
      if (left > right) break
      this.#swap(left++, right--)
    }
    const less = low + left - equalLow
    const greater = high - (equalHigh - right)
    for (let i = low, j = Math.max(less, equalLow); i < equalLow && j < left;) this.#swap(i++, j++)
    for (let i = high - 1, j = Math.min(greater, equalHigh + 1) - 1; i > equalHigh && j >= left;) this.#swap(i--, j--)
    return { less, greater }
  }

  /**
   * Sorts a range. It recurses into the two smaller partitions and loops on the largest, so the stack depth is
   * logarithmic for any input.
   */
  #sortRange(from: number, to: number, startDepth: number): void {
    let low = from
    let high = to
    let depth = startDepth
    while (high - low > shortRange) {
      const pivot = this.#medianWord(low, high)
      const { less, greater } = this.#partition(low, high, pivot)
      const ends = pivot % 8 !== moreBytes
      if (ends) this.#offsets.subarray(less, greater).sort().reverse()
      const equal = ends ? greater : less
      this.#loadWords(equal, greater, depth + wordBytes)
      const lessSize = less - low
      const equalSize = greater - equal
      const greaterSize = high - greater
      if (equalSize >= lessSize && equalSize >= greaterSize) {
        this.#sortRange(low, less, depth)
        this.#sortRange(greater, high, depth)
        low = equal
        high = greater
        depth += wordBytes
      } else if (lessSize >= greaterSize) {
        this.#sortRange(equal, greater, depth + wordBytes)
        this.#sortRange(greater, high, depth)
        high = less
      } else {
        this.#sortRange(low, less, depth)
        this.#sortRange(equal, greater, depth + wordBytes)
        low = greater
      }
    }
    this.#insertionSort(low, high)
  }

  #insertionSort(low: number, high: number): void {
    const offsets = this.#offsets
    const words = this.#words
    for (let i = low + 1; i < high; i++) {
      const offset = offsets[i]!
      const word = words[i]!
      let j = i - 1
      while (
        j >= low &&
        (words[j]! > word || (words[j] === word && compareRecords(this.#segment, offsets[j]!, offset) > 0))
      ) {
        offsets[j + 1] = offsets[j]!
        words[j + 1] = words[j]!
        j--
      }
      offsets[j + 1] = offset
      words[j + 1] = word
    }
  }
}

/** An incremental merge of two sorted runs of the same segment. */
export class RunMerge {
  readonly inputs: readonly [SortedRun, SortedRun]
  readonly merged: Uint32Array
  #i = 0
  #j = 0

  constructor(a: SortedRun, b: SortedRun) {
    this.inputs = [a, b]
    this.merged = new Uint32Array(a.offsets.length + b.offsets.length)
  }

  /** Number of records that are not yet in `merged`. */
  get remaining(): number {
    return this.merged.length - this.#i - this.#j
  }

  /** Merges the next `count` records. `count` must not exceed `remaining`. */
  step(segment: SegmentBytes, count: number): void {
    const { merged } = this
    const [{ offsets: a }, { offsets: b }] = this.inputs
    let i = this.#i
    let j = this.#j
    for (let k = i + j, end = k + count; k < end; k++) {
      const takeA = j === b.length || (i < a.length && compareRecords(segment, a[i]!, b[j]!) < 0)
      merged[k] = takeA ? a[i++]! : b[j++]!
    }
    this.#i = i
    this.#j = j
  }
}
