/*
 * Compaction policy for small tables, which short-lived processes and small ingests leave behind. Such tables are
 * merged with each other, so that a few KiB do not cause a rewrite of the last level. See
 * docs/internals/engine/lsm.md#small-tables.
 */
import { tieredCount } from '../../log/tiered-policy.js'
import { bytesOf, type CompactionChoice, type Levels, type PolicyOptions, type PolicyTable } from './policy-tables.js'
import { slicesOf } from './slice-policy.js'

/** Maximum number of input tables of an intra-level-0 compaction. */
const level0InputsMax = 32
/** Maximum number of small last-level tables in one merge. */
const lastInputsMax = 8
/** Number of adjacent small tables in the last level that triggers a merge. */
const adjacentTables = 4

const mergeOf = (tables: readonly PolicyTable[], outputLevel: number, isBottommost: boolean): CompactionChoice => ({
  inputs: tables.map(({ number }) => number),
  outputLevel,
  isBottommost,
  isTrivialMove: false,
})

/**
 * Returns the first few of `tables`, chosen by the size-tiered policy. Merging them into one leaves at most `tablesMax`
 * tables.
 */
function tiered(tables: readonly PolicyTable[], tablesMax: number): readonly PolicyTable[] {
  const sizes = tables.map(({ fileBytes }) => fileBytes)
  return tables.slice(0, tieredCount(sizes, tablesMax))
}

/** Returns the number of small level 0 tables that triggers a merge. */
export const smallLevel0Tables = ({ level0Tables }: PolicyOptions): number => Math.ceil(1.5 * level0Tables)

/**
 * Whether level 0 is too small to justify a merge with the deeper levels, whose size is `bytesBelow`. It must be small
 * in both bytes and record count, because each small record may delete or replace a much larger one.
 */
export function isLevel0TooSmall(levels: Levels, bytesBelow: number, options: PolicyOptions): boolean {
  const level0 = levels[0]!
  if (options.isTableByTable || options.level0Tables === 1) return false
  if (bytesOf(level0) >= Math.min(options.baseBytes / 16, bytesBelow / 8)) return false
  let entriesMissing = 3 * level0.reduce((max, { entries }) => Math.max(max, entries), 0)
  for (const tables of levels.slice(1))
    for (const { entries } of tables) {
      entriesMissing -= entries
      if (entriesMissing < 0) return true
    }
  return false
}

/**
 * Chooses an intra-level-0 compaction, as in RocksDB, which merges the newest tables into one.
 *
 * Nothing is chosen while an unflushed memtable is older than an input table, as can happen after an ingest. Level 0 is
 * ordered by each table's largest sequence. Once flushed, that memtable would therefore be ordered as older than the
 * merged table, although it is newer than some of the merged records.
 */
export function chooseIntraLevel0(
  level0: readonly PolicyTable[],
  options: PolicyOptions,
): CompactionChoice | undefined {
  const limit = smallLevel0Tables(options)
  if (level0.length < limit || level0[0]!.largestSequence > (options.unflushedSequence ?? Infinity)) return undefined
  return mergeOf(tiered(level0.slice(0, level0InputsMax), Math.floor(limit / 2)), 0, false)
}

/**
 * Chooses a merge of small tables below level 0. The sorted runs above the last level may hold up to `runTablesMax`
 * small tables without being merged.
 */
export function chooseSmallTables(
  levels: Levels,
  quarantined: ReadonlySet<number>,
  options: PolicyOptions,
  runTablesMax: number,
): CompactionChoice | undefined {
  if (options.isTableByTable) return undefined
  const smallBytes = Math.min(options.tableBytes ?? 0, options.baseBytes / 8) / 4
  // A table counts as small only if it is small before compression too. Otherwise the well-compressed tables of a large
  // ingest would be rewritten.
  const isSmall = ({ number, fileBytes, valueBytes = 0 }: PolicyTable): boolean =>
    Math.max(fileBytes, valueBytes) < smallBytes && !quarantined.has(number)
  const fits = (tables: readonly PolicyTable[]): boolean =>
    bytesOf(tables) <= (options.jobBytesMax ?? Infinity) && !tables.some(({ number }) => quarantined.has(number))
  const last = levels.length - 1
  const adjacent = adjacentSmall(levels[last]!, isSmall)
  if (adjacent !== undefined && fits(adjacent)) return mergeOf(adjacent, last, true)
  const runsOf = (subset: Levels): PolicyTable[] => subset.slice(1, -1).flat()
  const countSmall = (tables: readonly PolicyTable[]): number => tables.filter(isSmall).length
  if (countSmall(runsOf(levels)) <= runTablesMax) return undefined
  const [runTables] = slicesOf(levels)
    .map((slice) => runsOf(slice.levels))
    .filter((tables) => countSmall(tables) > 2 && fits(tables))
    .sort((a, b) => countSmall(b) - countSmall(a))
  return runTables && mergeOf(runTables, last - 1, false)
}

/** Finds the first series of at least `adjacentTables` consecutive small tables, and returns the ones to merge. */
function adjacentSmall(
  run: readonly PolicyTable[],
  isSmall: (table: PolicyTable) => boolean,
): readonly PolicyTable[] | undefined {
  for (let start = 0, end = 0; start < run.length; start = ++end) {
    while (end < run.length && isSmall(run[end]!)) end++
    if (end - start < adjacentTables) continue
    const group = run.slice(start, end)
    if (group[0]!.fileBytes > group.at(-1)!.fileBytes) group.reverse()
    return tiered(group.slice(0, lastInputsMax), adjacentTables / 2)
  }
  return undefined
}
