/*
 * Compaction policy for large stores. In such a store, each level between level 0 and the last level holds one sorted
 * run ("lazy leveling": Dayan and Idreos, 2018).
 *
 * All new runs are split into tables at the same keys. This divides the store into key ranges, called slices, which are
 * compacted one at a time. That keeps jobs short, and only one slice needs temporary disk space. See
 * docs/internals/engine/lsm.md#large-stores.
 */
import { compareBytes } from '../../bytes/bytes.js'
import {
  bytesOf,
  type CompactionChoice,
  hasDeletions,
  type Levels,
  type PolicyTable,
  runBytesOf,
} from './policy-tables.js'
import { endsBefore, overlapsRun, spanOf, type TableSpan, union } from './table-span.js'

/**
 * A group of tables below level 0 that overlaps no other table below level 0, and so can be compacted independently.
 */
export interface Slice {
  span: TableSpan
  /** The slice's tables by level, each level in key order. Level 0 is always empty. */
  readonly levels: PolicyTable[][]
}

/** Divides the tables below level 0 into the smallest possible slices, in key order. */
export function slicesOf(levels: Levels): Slice[] {
  const sorted = levels
    .flatMap((tables, level) => (level === 0 ? [] : tables.map((table) => ({ table, level, span: spanOf(table) }))))
    .sort((a, b) => compareBytes(a.span.lower, b.span.lower))
  const slices: Slice[] = []
  for (const { table, level, span } of sorted) {
    const last = slices.at(-1)
    if (last === undefined || endsBefore(last.span, span.lower)) slices.push({ span, levels: levels.map(() => []) })
    else last.span = union(last.span, span)
    slices.at(-1)!.levels[level]!.push(table)
  }
  return slices
}

const lastBytesOf = ({ levels }: Slice): number => bytesOf(levels.at(-1)!)

/**
 * Returns the size of a slice's upper levels divided by the size of its last level. A slice is an independently
 * compacted key range. The higher this ratio, the lower the write amplification of merging the upper levels into the
 * last.
 */
const runShareOf = (slice: Slice): number => runBytesOf(slice.levels) / lastBytesOf(slice)

/**
 * Whether a slice (an independently compacted key range) exceeds twice the target size. Tables from an earlier release
 * or from an ingest can cause that.
 */
const isTooLarge = (slice: Slice, sliceBytes: number): boolean => lastBytesOf(slice) > 2 * sliceBytes

/**
 * Combines adjacent key ranges (`extents`) into groups of up to `bytesMax`. Returns the start key of every group except
 * the first.
 */
function groupStarts(extents: readonly { start: Uint8Array; bytes: number }[], bytesMax: number): Uint8Array[] {
  const starts: Uint8Array[] = []
  let sum = 0
  for (const { start, bytes } of extents) {
    if (sum > 0 && sum + bytes > bytesMax) {
      starts.push(start)
      sum = 0
    }
    sum += bytes
  }
  return starts
}

/**
 * Returns the keys at which new sorted runs are split into tables: between slices (independently compacted key ranges),
 * and within an oversized slice between its last-level tables.
 */
export function splitKeysOf(slices: readonly Slice[], sliceBytes: number): Uint8Array[] {
  const extents = slices.flatMap((slice) =>
    isTooLarge(slice, sliceBytes)
      ? slice.levels
          .at(-1)!
          .map((table, i) => ({ start: (i === 0 ? slice.span : spanOf(table)).lower, bytes: table.fileBytes }))
      : [{ start: slice.span.lower, bytes: lastBytesOf(slice) }],
  )
  return groupStarts(extents, sliceBytes)
}

/** Whether the table has records on both sides of some split key. */
export const crossesSplitKey = ({ smallestKey, largestKey }: PolicyTable, splitKeys: readonly Uint8Array[]): boolean =>
  splitKeys.some((splitKey) => compareBytes(smallestKey, splitKey) < 0 && compareBytes(splitKey, largestKey) <= 0)

const numbersOf = (tables: readonly PolicyTable[]): number[] => tables.map(({ number }) => number)

/** Chooses a trivial move of all tables in one level that overlap nothing in the next level. Deeper levels go first. */
export function chooseTrivialMoves(levels: Levels): CompactionChoice | undefined {
  const last = levels.length - 1
  for (let outputLevel = last; outputLevel > 1; outputLevel--) {
    const movable = levels[outputLevel - 1]!.filter((table) => !overlapsRun(levels[outputLevel]!, spanOf(table)))
      // A table with tombstones is not moved into the last level, but rewritten there to drop them.
      .filter((table) => outputLevel < last || !hasDeletions(table))
    if (movable.length > 0) return { inputs: numbersOf(movable), outputLevel, isBottommost: false, isTrivialMove: true }
  }
  return undefined
}

/**
 * Chooses a table to split within its level, so that an oversized slice (an independently compacted key range) breaks
 * up into smaller slices.
 */
export function chooseTableSplit(
  slices: readonly Slice[],
  quarantined: ReadonlySet<number>,
  sliceBytes: number,
): CompactionChoice | undefined {
  const large = slices.filter((slice) => isTooLarge(slice, sliceBytes))
  const splitKeys = large.length === 0 ? [] : splitKeysOf(slices, sliceBytes)
  for (const { levels } of large)
    for (const [outputLevel, tables] of levels.slice(0, -1).entries()) {
      const table = tables.find((each) => !quarantined.has(each.number) && crossesSplitKey(each, splitKeys))
      if (table !== undefined)
        return { inputs: [table.number], outputLevel, isBottommost: false, isTrivialMove: false, splitKeys }
    }
  return undefined
}

function mergeDownTo({ levels }: Slice, outputLevel: number): CompactionChoice {
  const isBottommost = levels.slice(outputLevel + 1).every((tables) => tables.length === 0)
  return { inputs: numbersOf(levels.slice(0, outputLevel + 1).flat()), outputLevel, isBottommost, isTrivialMove: false }
}

/** Returns the deepest level that lies above all quarantined (corrupt) tables in the slice's key range. */
function deepestCompactableLevel({ levels }: Slice, quarantined: ReadonlySet<number>): number {
  const first = levels.findIndex((tables) => tables.some(({ number }) => quarantined.has(number)))
  return (first === -1 ? levels.length : first) - 1
}

/**
 * Chooses a merge that empties level 1 in one slice (an independently compacted key range), so that level 0 can be
 * compacted into level 1 again.
 *
 * It merges levels 1 and 2, and adds each following level as long as that level is no larger than the inputs so far. If
 * the slice's upper levels total at least `share` times the size of its last level, all its levels are merged instead.
 */
export function chooseRunMerge(
  slices: readonly Slice[],
  quarantined: ReadonlySet<number>,
  share: number,
): CompactionChoice | undefined {
  const slice = slices.find((each) => each.levels[1]!.length > 0 && deepestCompactableLevel(each, quarantined) > 1)
  if (slice === undefined) return undefined
  const deepest = deepestCompactableLevel(slice, quarantined)
  if (runShareOf(slice) >= share) return mergeDownTo(slice, deepest)
  const bytes = slice.levels.map(bytesOf)
  let outputLevel = 2
  for (let sum = bytes[1]! + bytes[2]!; outputLevel < deepest && bytes[outputLevel + 1]! <= sum;)
    sum += bytes[++outputLevel]!
  return mergeDownTo(slice, outputLevel)
}

/**
 * Chooses the slice (independently compacted key range) whose sorted runs are largest relative to its last level, to be
 * merged into that level. The ratio must exceed `share`.
 */
export function chooseFullestSlice(
  slices: readonly Slice[],
  quarantined: ReadonlySet<number>,
  share: number,
): CompactionChoice | undefined {
  const due = slices.filter(
    (slice) => runShareOf(slice) > share && deepestCompactableLevel(slice, quarantined) === slice.levels.length - 1,
  )
  if (due.length === 0) return undefined
  const fullest = due.reduce((a, b) => (runShareOf(b) > runShareOf(a) ? b : a))
  return mergeDownTo(fullest, fullest.levels.length - 1)
}
