import { compareBytes, compareSlices } from '../../bytes/bytes.js'
import type { KeyInterval } from '../../keys/scan-range.js'

/** An unreadable block, described by the bounds of the keys and sequences that it may contain. */
export interface DamagedBlock {
  readonly span: KeyInterval & { readonly lower: Uint8Array }
  /**
   * `oldest` and `newest` are the smallest and largest sequence numbers in the table that contains the corrupt block.
   */
  readonly oldest: number
  readonly newest: number
}

/** The key range `[lower, upper)` and the range tombstones that cover all of it. */
export interface RangeFragment {
  readonly lower: Uint8Array
  /** Exclusive upper bound, or `undefined` if unbounded. */
  readonly upper: Uint8Array | undefined
  /** Sequences of the covering range tombstones, newest first. Never empty. */
  readonly sequences: readonly number[]
}

/** Whether some snapshot sees sequence `older` but not `newer`. `snapshots` are the snapshot sequences, ascending. */
export function isSnapshotBetween(snapshots: readonly number[], older: number, newer: number): boolean {
  const next = snapshots[firstAtLeast(snapshots, older)]
  return next !== undefined && next < newer
}

/**
 * Filters `sequences` (newest first) to those that are the newest visible to some snapshot or to a read of the latest
 * state.
 */
export function visibleSequences(sequences: readonly number[], snapshots: readonly number[]): readonly number[] {
  const visible = sequences.filter(
    (sequence, i) => i === 0 || isSnapshotBetween(snapshots, sequence, sequences[i - 1]!),
  )
  return visible.length === sequences.length ? sequences : visible
}

/**
 * An immutable set of range tombstones, fragmented as in RocksDB: overlapping ranges are split into disjoint fragments
 * in key order, so a lookup is one binary search.
 *
 * Each memtable and table has its own set, and `MemtableLog` and `Version` keep merged sets for reads. A read that
 * spans several calls keeps the instance that it started with.
 */
export class RangeTombstones {
  readonly fragments: readonly RangeFragment[]

  /** `fragments` must be in key order and must not overlap. */
  constructor(fragments: readonly RangeFragment[]) {
    this.fragments = fragments
  }

  get isEmpty(): boolean {
    return this.fragments.length === 0
  }

  /** Sequence of the newest range tombstone, or 0 if there is none. */
  get largestSequence(): number {
    return this.fragments.reduce((latest, { sequences }) => Math.max(latest, sequences[0]!), 0)
  }

  /** Merges several sets into one, dropping tombstones that newer ones hide from every reader. */
  static merged(parts: readonly RangeTombstones[], snapshots: readonly number[]): RangeTombstones {
    const nonEmpty = parts.filter(({ isEmpty }) => !isEmpty)
    if (nonEmpty.length === 0) return noRangeTombstones
    const fragments = nonEmpty.flatMap((part) => part.fragments)
    return new RangeTombstones(fragmentRanges(fragments).map((fragment) => pruned(fragment, snapshots))).#coalesced()
  }

  /**
   * Returns a copy with one more range tombstone, which must be newer than all existing ones. It copies the fragment
   * list, but refragments only the part that the new range overlaps.
   */
  with(
    lower: Uint8Array,
    upper: Uint8Array | undefined,
    sequence: number,
    snapshots: readonly number[],
  ): RangeTombstones {
    const all = this.fragments
    const first = firstEndingAfter(all, lower, 0, lower.length)
    let end = first
    while (end < all.length && isBefore(all[end]!.lower, upper)) end++
    const split = fragmentRanges([...all.slice(first, end), { lower, upper, sequences: [sequence] }])
    const fragments = coalesce(split.map((fragment) => pruned(fragment, snapshots)))
    return new RangeTombstones([...all.slice(0, first), ...fragments, ...all.slice(end)])
  }

  /**
   * Returns the sequence of the newest range tombstone up to `sequenceMax` that covers the key, or 0 if there is none.
   */
  newestCovering(source: Uint8Array, start: number, end: number, sequenceMax: number): number {
    const fragment = this.#covering(source, start, end)
    if (fragment === undefined) return 0
    for (const sequence of fragment.sequences) if (sequence <= sequenceMax) return sequence
    return 0
  }

  /**
   * Whether a range tombstone deletes the record both in the latest state and in every snapshot that could otherwise
   * see it.
   */
  hides(source: Uint8Array, start: number, end: number, sequence: number, snapshots: readonly number[]): boolean {
    const sequences = this.#covering(source, start, end)?.sequences
    const next = sequences?.findLast((deletion) => deletion > sequence)
    return next !== undefined && !isSnapshotBetween(snapshots, sequence, next)
  }

  /**
   * Returns a copy without the range tombstones up to `sequence`. Use it only when no records remain that those
   * tombstones could cover.
   */
  withoutUpTo(sequence: number): RangeTombstones {
    const left = this.fragments.map(({ lower, upper, sequences }) => ({
      lower,
      upper,
      sequences: sequences.filter((each) => each > sequence),
    }))
    return new RangeTombstones(coalesce(left.filter(({ sequences }) => sequences.length > 0)))
  }

  /** Returns the range tombstones truncated to `[lower, upper)`. An `undefined` bound means unbounded. */
  within(lower: Uint8Array | undefined, upper: Uint8Array | undefined): RangeTombstones {
    const parts: RangeFragment[] = []
    for (const fragment of this.fragments) {
      const from = lower !== undefined && compareBytes(fragment.lower, lower) < 0 ? lower : fragment.lower
      const to = lesserUpper(fragment.upper, upper)
      if (isBefore(from, to)) parts.push({ lower: from, upper: to, sequences: fragment.sequences })
    }
    return parts.length === 0 ? noRangeTombstones : new RangeTombstones(parts)
  }

  /**
   * Whether the range tombstones hide, from all readers, every record with a key from `lower` to `upper` and a sequence
   * from `oldest` to `newest`. `upper` is included if `isUpperInclusive`, and `undefined` means unbounded.
   */
  coversAll(
    { lower, upper, isUpperInclusive }: { lower: Uint8Array; upper: Uint8Array | undefined; isUpperInclusive: boolean },
    oldest: number,
    newest: number,
    snapshots: readonly number[],
  ): boolean {
    let reached: Uint8Array | undefined = lower
    for (let i = firstEndingAfter(this.fragments, lower, 0, lower.length); i < this.fragments.length; i++) {
      const fragment: RangeFragment = this.fragments[i]!
      if (reached === undefined || compareBytes(fragment.lower, reached) > 0) return false
      const next = fragment.sequences.findLast((sequence) => sequence > newest)
      if (next === undefined || isSnapshotBetween(snapshots, oldest, next)) return false
      reached = fragment.upper
      if (reached === undefined) return true
      if (upper === undefined) continue
      const order = compareBytes(reached, upper)
      if (order > 0 || (order === 0 && !isUpperInclusive)) return true
    }
    return false
  }

  /** Whether the range tombstones hide every record that a corrupt block may contain from all readers. */
  coversBlock({ span, oldest, newest }: DamagedBlock, snapshots: readonly number[]): boolean {
    return this.coversAll({ ...span, isUpperInclusive: false }, oldest, newest, snapshots)
  }

  #covering(source: Uint8Array, start: number, end: number): RangeFragment | undefined {
    const fragment = this.fragments[firstEndingAfter(this.fragments, source, start, end)]
    if (fragment === undefined) return undefined
    const { lower } = fragment
    return compareSlices(lower, 0, lower.length, source, start, end) <= 0 ? fragment : undefined
  }

  #coalesced(): RangeTombstones {
    return new RangeTombstones(coalesce(this.fragments))
  }
}

const isBefore = (key: Uint8Array, upper: Uint8Array | undefined) => upper === undefined || compareBytes(key, upper) < 0

const lesserUpper = (a: Uint8Array | undefined, b: Uint8Array | undefined) =>
  a === undefined ? b : b === undefined || compareBytes(a, b) <= 0 ? a : b

const pruned = ({ lower, upper, sequences }: RangeFragment, snapshots: readonly number[]): RangeFragment => ({
  lower,
  upper,
  sequences: visibleSequences(sequences, snapshots),
})

/** Index of the first number >= `value` in an ascending list. */
function firstAtLeast(numbers: readonly number[], value: number): number {
  let low = 0
  let high = numbers.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (numbers[middle]! < value) low = middle + 1
    else high = middle
  }
  return low
}

/** Index of the first fragment whose end is after the key. */
function firstEndingAfter(fragments: readonly RangeFragment[], source: Uint8Array, start: number, end: number): number {
  let low = 0
  let high = fragments.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const { upper } = fragments[middle]!
    if (upper !== undefined && compareSlices(upper, 0, upper.length, source, start, end) <= 0) low = middle + 1
    else high = middle
  }
  return low
}

/** Splits possibly overlapping ranges into disjoint fragments. */
function fragmentRanges(ranges: readonly RangeFragment[]): RangeFragment[] {
  const bounds = ranges.flatMap(({ lower, upper }) => (upper === undefined ? [lower] : [lower, upper]))
  const boundaries = bounds
    .sort(compareBytes)
    .filter((bound, i) => i === 0 || compareBytes(bound, bounds[i - 1]!) !== 0)
  const sequences: number[][] = boundaries.map(() => [])
  for (const range of ranges) {
    for (
      let i = boundaryIndex(boundaries, range.lower);
      i < boundaries.length && isBefore(boundaries[i]!, range.upper);
      i++
    )
      sequences[i]!.push(...range.sequences)
  }
  return boundaries
    .map((lower, i) => ({ lower, upper: boundaries[i + 1], sequences: sequences[i]!.sort((a, b) => b - a) }))
    .filter((fragment) => fragment.sequences.length > 0)
}

function boundaryIndex(boundaries: readonly Uint8Array[], bound: Uint8Array): number {
  let low = 0
  let high = boundaries.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareBytes(boundaries[middle]!, bound) < 0) low = middle + 1
    else high = middle
  }
  return low
}

/** Joins adjacent fragments that are covered by the same range tombstones. */
function coalesce(fragments: readonly RangeFragment[]): RangeFragment[] {
  const result: RangeFragment[] = []
  for (const fragment of fragments) {
    const last = result.at(-1)
    if (last?.upper !== undefined && compareBytes(last.upper, fragment.lower) === 0 && sameSequences(last, fragment))
      result[result.length - 1] = { ...fragment, lower: last.lower }
    else result.push(fragment)
  }
  return result
}

const sameSequences = (a: RangeFragment, b: RangeFragment) =>
  a.sequences.length === b.sequences.length && a.sequences.every((sequence, i) => sequence === b.sequences[i])

export const noRangeTombstones = new RangeTombstones([])
