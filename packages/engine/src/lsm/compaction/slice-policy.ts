/*
 * A large store has several sorted runs above its last level, one in each level ("lazy leveling": Dayan and Idreos, 2018).
 * New runs are cut at the same keys, so the store falls into slices that are compacted one at a time. That keeps jobs
 * short, and only one slice is on disk twice. docs/engine/lsm.md#large-stores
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

/** Tables below level 0 that overlap no others. */
export interface Slice {
  span: TableSpan
  /** Each is in key order. Level 0 is empty. */
  readonly levels: PolicyTable[][]
}

/** The smallest slices, in key order. */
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

/** Merging a slice into the last level rewrites the less for each new byte, the larger this is. */
const runShareOf = (slice: Slice): number => runBytesOf(slice.levels) / lastBytesOf(slice)

/** An earlier release or an ingested table may have made a slice so large. */
const isTooLarge = (slice: Slice, sliceBytes: number): boolean => lastBytesOf(slice) > 2 * sliceBytes

/** The starts of all groups but the first, if neighbours form groups of up to `bytesMax`. */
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

/** The keys at which runs are cut: between slices, and between the last level's tables of one that is too large. */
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

/** Whether the table has records on both sides of some cut. */
export const crossesSplitKey = ({ smallestKey, largestKey }: PolicyTable, splitKeys: readonly Uint8Array[]): boolean =>
  splitKeys.some((splitKey) => compareBytes(smallestKey, splitKey) < 0 && compareBytes(splitKey, largestKey) <= 0)

const numbersOf = (tables: readonly PolicyTable[]): number[] => tables.map(({ number }) => number)

/** Moves all tables of one level down that overlap nothing in the next. The deepest go first. */
export function chooseTrivialMoves(levels: Levels): CompactionChoice | undefined {
  const last = levels.length - 1
  for (let outputLevel = last; outputLevel > 1; outputLevel--) {
    const movable = levels[outputLevel - 1]!.filter((table) => !overlapsRun(levels[outputLevel]!, spanOf(table)))
      // Tombstones are dropped on the way into the last level.
      .filter((table) => outputLevel < last || !hasDeletions(table))
    if (movable.length > 0) return { inputs: numbersOf(movable), outputLevel, isBottommost: false, isTrivialMove: true }
  }
  return undefined
}

/** Rewrites a table in its level, so that a slice that is too large comes apart. */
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

/** The deepest level down to which no table of the slice is busy. */
function deepestCompactableLevel({ levels }: Slice, quarantined: ReadonlySet<number>): number {
  const first = levels.findIndex((tables) => tables.some(({ number }) => quarantined.has(number)))
  return (first === -1 ? levels.length : first) - 1
}

/**
 * Frees level 1 of a slice for the next run. Merges its two newest runs, and each further one that is no larger than those
 * above it together; or all of the slice, if its runs have `share` of its last level.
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
  for (let sum = bytes[1]! + bytes[2]!; outputLevel < deepest && bytes[outputLevel + 1]! <= sum; )
    sum += bytes[++outputLevel]!
  return mergeDownTo(slice, outputLevel)
}

/** Merges the slice into its last level whose runs are the largest in proportion, if they have more than `share` of it. */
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
