/*
 * Decides which work is owed: so far behind that `open` waits for it, because the process may end before background work
 * does. docs/engine/lsm.md#short-lived-processes
 */
import { chooseCompaction, chooseSmallBelowLevel0 } from './compaction-policy.js'
import {
  bytesOf,
  type CompactionChoice,
  type Levels,
  type PolicyOptions,
  type PolicyTable,
  runBytesOf,
} from './policy-tables.js'
import { chooseIntraLevel0, smallLevel0Tables } from './small-table-policy.js'

/** A writer at full speed has up to three memtables. */
const owedMemtables = 4

/** `wasIdle`: the last process wrote nothing, and still ended before it had flushed the `replayed` memtables. */
export const owesFlushes = (replayed: number, wasIdle: boolean): boolean => replayed >= (wasIdle ? 1 : owedMemtables)

/** An open waits for no further compaction after it has written this much. The next open goes on. */
export const owedBytesMax: number = 256 << 20

/** Under half a memtable. A writer at full speed leaves tables of about a memtable's size. */
const isSmall = ({ fileBytes }: PolicyTable, { baseBytes }: PolicyOptions): boolean => fileBytes < baseBytes / 8

const countSmall = (level0: readonly PolicyTable[], options: PolicyOptions): number =>
  level0.filter((table) => isSmall(table, options)).length

/** Whether even a server waits: several in a row have ended before they had compacted level 0. */
export const hasManySmallTables = (levels: Levels, options: PolicyOptions): boolean =>
  countSmall(levels[0]!, options) >= smallLevel0Tables(options) + options.level0Tables

function isFarBehind(levels: Levels, options: PolicyOptions): boolean {
  const level0 = levels[0]!
  return (
    countSmall(level0, options) >= smallLevel0Tables(options) ||
    level0.length >= 4 * options.level0Tables ||
    runBytesOf(levels) > bytesOf(levels.at(-1)!)
  )
}

/**
 * Merges the small tables of a level 0 that cannot go down soon: every slice of a large store must free level 1 first, or the disk
 * has had no room. While values are refused, `level0Tables` is 1, and only compactions into lower levels give space back.
 */
function chooseInBlockedLevel0(levels: Levels, options: PolicyOptions): CompactionChoice | undefined {
  if (options.level0Tables === 1 || (levels[1]!.length === 0 && !options.isTableByTable)) return undefined
  const firstLarge = levels[0]!.findIndex((table) => !isSmall(table, options))
  return chooseIntraLevel0(firstLarge < 0 ? levels[0]! : levels[0]!.slice(0, firstLarge), options)
}

/** As `chooseCompaction`, but only while a compaction is owed. */
export const chooseOwed: typeof chooseCompaction = (
  levels,
  quarantined,
  options,
  ...others
): CompactionChoice | undefined =>
  (quarantined.size === 0 ? chooseInBlockedLevel0(levels, options) : undefined) ??
  (isFarBehind(levels, options) ? chooseCompaction(levels, quarantined, options, ...others) : undefined) ??
  chooseSmallBelowLevel0(levels, quarantined, options)
