import { compareBytes, compareSlices } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import { type KeyInterval, successor } from '../../keys/scan-range.js'

/** A key range `[lower, upper)` that contains only deleted or expired keys. */
export interface EmptyRange {
  readonly lower: Uint8Array
  readonly upper: Uint8Array
  /** Estimated number of deleted or expired keys that a scan of the range would have to skip. */
  readonly keys: number
}

const rangesMax = 1024
const none: readonly EmptyRange[] = []

/** Returns the index of the first range whose `bound` is greater than the key. */
function firstAbove(
  ranges: readonly EmptyRange[],
  bound: 'lower' | 'upper',
  source: Uint8Array,
  start: number,
  end: number,
): number {
  let low = 0
  for (let high = ranges.length; low < high;) {
    const middle = (low + high) >>> 1
    const key = bound === 'lower' ? ranges[middle]!.lower : ranges[middle]!.upper
    if (compareSlices(key, 0, key.length, source, start, end) <= 0) low = middle + 1
    else high = middle
  }
  return low
}

/** Returns the range that contains the key, or else the next range in the scan's direction. */
export function nextEmptyRange(
  ranges: readonly EmptyRange[],
  key: Uint8Array,
  length: number,
  reverse: boolean,
): EmptyRange | undefined {
  return ranges[reverse ? firstAbove(ranges, 'lower', key, 0, length) - 1 : firstAbove(ranges, 'upper', key, 0, length)]
}

/**
 * Tracks which keys have received no put since a scan first yielded to the event loop. It begins as the scan's entire
 * key range, and each put cuts it off at that key, keeping the side from which the scan started. The scan may report a
 * range as having no live keys only if it lies within the remaining part.
 */
export class UnwrittenKeys {
  #lower: Uint8Array | undefined
  #upper: Uint8Array | undefined
  readonly #reverse: boolean

  constructor({ lower, upper }: KeyInterval, reverse: boolean) {
    this.#lower = lower
    this.#upper = upper
    this.#reverse = reverse
  }

  exclude(source: Uint8Array, start: number, end: number): void {
    const [lower, upper] = [this.#lower, this.#upper]
    if (lower !== undefined && compareSlices(source, start, end, lower, 0, lower.length) < 0) return
    if (upper !== undefined && compareSlices(source, start, end, upper, 0, upper.length) >= 0) return
    if (this.#reverse) this.#lower = successor(keptCopy(source, start, end))
    else this.#upper = keptCopy(source, start, end)
  }

  has({ lower, upper }: EmptyRange): boolean {
    return (
      (this.#lower === undefined || compareBytes(this.#lower, lower) <= 0) &&
      (this.#upper === undefined || compareBytes(upper, this.#upper) <= 0)
    )
  }
}

/**
 * A cache of key ranges in which a scan found only deleted and expired keys, so that later scans can seek past them.
 * Without it, reading the head of a queue would step over every record that was ever dequeued.
 *
 * `LsmReads` adds the ranges that its scans report, and `MemtableLog` reports every put. A range stays empty for reads
 * of the latest state until a record is put into it.
 */
export class EmptyRanges {
  /**
   * The ranges, in key order and without overlap. The array is copied on write, so a scan can keep the array that it
   * started with.
   */
  #ranges = none
  /**
   * The highest sequence as of which one of the cached ranges was found to have no live keys. Reads at an older
   * sequence cannot use the cache.
   */
  #sequence = 0
  /**
   * The latest time at which one of the cached ranges was found to have no live keys. A scan that started earlier
   * cannot use the cache, because it may see records that have expired since.
   */
  #now = 0
  /** Minimum number of deleted or expired keys in a cached range. Stepping over fewer keys is cheap. */
  readonly keysMin: number
  /**
   * Tracks the puts that arrive during one scan that has yielded to the event loop while skipping deleted or expired
   * keys. The scan needs this because it may cache a range as empty only if no put has hit that range meanwhile.
   * `undefined` if no scan is being tracked.
   */
  unwritten: UnwrittenKeys | undefined

  constructor(keysMin: number) {
    this.keysMin = keysMin
  }

  /**
   * Returns the cached ranges without live keys, in key order, if they are valid for a read at this sequence and time.
   */
  at(sequenceMax: number, now: number): readonly EmptyRange[] {
    return sequenceMax >= this.#sequence && now >= this.#now ? this.#ranges : none
  }

  /** Adds a range that is empty as of `sequence` and `now`, merging it with any ranges that it overlaps or touches. */
  add(range: EmptyRange, sequence: number, now: number): void {
    let { lower, upper, keys } = range
    const ranges = this.#ranges
    const end = firstAbove(ranges, 'lower', upper, 0, upper.length)
    let start = end
    while (start > 0 && compareBytes(ranges[start - 1]!.upper, lower) >= 0) {
      const other = ranges[--start]!
      if (compareBytes(other.lower, lower) < 0) lower = other.lower
      if (compareBytes(upper, other.upper) < 0) upper = other.upper
      keys += other.keys
    }
    this.#replace(ranges.toSpliced(start, end - start, { lower, upper, keys }))
    this.#sequence = Math.max(sequence, this.#sequence)
    this.#now = Math.max(now, this.#now)
  }

  /** Removes a key from the empty ranges, splitting the range that contains it. Call this for every put. */
  exclude(source: Uint8Array, start: number, end: number): void {
    this.unwritten?.exclude(source, start, end)
    const ranges = this.#ranges
    if (ranges.length === 0) return
    const i = firstAbove(ranges, 'upper', source, start, end)
    if (i === ranges.length) return
    const { lower } = ranges[i]!
    if (compareSlices(source, start, end, lower, 0, lower.length) >= 0) this.#split(i, keptCopy(source, start, end))
  }

  #split(i: number, key: Uint8Array): void {
    const { lower, upper, keys } = this.#ranges[i]!
    const parts = [
      { lower, upper: key, keys: keys / 2 },
      { lower: successor(key), upper, keys: keys / 2 },
    ]
    this.#replace(this.#ranges.toSpliced(i, 1, ...(keys / 2 < this.keysMin ? [] : parts)))
  }

  /**
   * Replaces the cached ranges. If there are more than `rangesMax`, the quarter with the fewest deleted keys is
   * evicted.
   *
   * An eviction also lowers the deleted-key counts of the remaining ranges, since compactions gradually remove those
   * keys. Without that decay, old ranges with high counts would never make way for new ones.
   */
  #replace(ranges: readonly EmptyRange[]): void {
    this.#ranges = ranges
    if (ranges.length <= rangesMax) return
    const dropped = new Set(ranges.toSorted((a, b) => a.keys - b.keys).slice(0, rangesMax / 4))
    this.#ranges = ranges
      .filter((range) => !dropped.has(range))
      .map(({ lower, upper, keys }) => ({ lower, upper, keys: 0.9 * keys }))
  }

  clear(): void {
    this.#ranges = none
    this.unwritten = undefined
  }
}
