import { compareBytes, compareSlices } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import { type KeyInterval, successor } from '../../scan-range.js'

/** The keys from `lower` up to, but without, `upper`. */
export interface EmptyRange {
  readonly lower: Uint8Array
  readonly upper: Uint8Array
  /** Estimates how many deleted or expired keys a scan would meet in it. */
  readonly keys: number
}

const rangesMax = 1024
const none: readonly EmptyRange[] = []

/** Index of the first range whose bound is greater than the key. */
function firstAbove(
  ranges: readonly EmptyRange[],
  bound: 'lower' | 'upper',
  source: Uint8Array,
  start: number,
  end: number,
): number {
  let low = 0
  for (let high = ranges.length; low < high; ) {
    const middle = (low + high) >>> 1
    const key = bound === 'lower' ? ranges[middle]!.lower : ranges[middle]!.upper
    if (compareSlices(key, 0, key.length, source, start, end) <= 0) low = middle + 1
    else high = middle
  }
  return low
}

/** The range that holds the key, or else the next one in the direction of the scan. */
export function nextEmptyRange(
  ranges: readonly EmptyRange[],
  key: Uint8Array,
  length: number,
  reverse: boolean,
): EmptyRange | undefined {
  return ranges[reverse ? firstAbove(ranges, 'lower', key, 0, length) - 1 : firstAbove(ranges, 'upper', key, 0, length)]
}

/** The part of a scan's interval, from where the scan began, into which nothing was put since. */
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
 * Ranges in which a scan met only deleted and expired keys, so that later scans can jump over them. Without this, reading
 * the first record of a queue would walk over every record that was ever taken from it.
 *
 * A range is empty for every read of the newest state until a record is put into it.
 */
export class EmptyRanges {
  /** In key order, without overlap. The array never changes: a scan keeps the one that it began with. */
  #ranges = none
  #sequence = 0
  /** When the ranges were found. A scan that was made earlier may see records that have expired since. */
  #now = 0
  /** Smaller ranges are not kept: walking over so few keys costs little. */
  readonly keysMin: number
  /** Of one scan that lets writers run while it passes deleted keys. What it finds counts only where nothing was put meanwhile. */
  unwritten: UnwrittenKeys | undefined

  constructor(keysMin: number) {
    this.keysMin = keysMin
  }

  /** Returns the ranges, in key order, that are empty for a read of this sequence at this time. */
  at(sequenceMax: number, now: number): readonly EmptyRange[] {
    return sequenceMax >= this.#sequence && now >= this.#now ? this.#ranges : none
  }

  /** Adds a range that is empty from `sequence` and `now` on. */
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

  /** Call it for each key that is put. */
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
   * Of too many ranges, the quarter with the fewest keys is dropped. The estimates of the others decay, since compactions
   * remove their keys: otherwise old ranges would keep new ones out for ever.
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
