/*
 * Decides which background work is owed, meaning so overdue that `open` waits for it. A short-lived process may
 * otherwise exit before any background work finishes. See docs/internals/engine/lsm.md#short-lived-processes.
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

/**
 * `open` waits for the memtables replayed from the log to be flushed if there are at least this many. That number
 * indicates a backlog, since throttling already begins at three memtables: the active one and two that wait for their
 * flush (see `delayPerMiB`).
 */
const owedMemtables = 4

/**
 * Whether `open` must wait until the memtables replayed from the log are flushed. `replayed` is their number. `wasIdle`
 * means that the previous process wrote nothing, yet exited without flushing them. In that case even one memtable is
 * enough.
 */
export const owesFlushes = (replayed: number, wasIdle: boolean): boolean => replayed >= (wasIdle ? 1 : owedMemtables)

/**
 * `open` waits for overdue compactions only until they have written this many bytes. The next open continues the work.
 */
export const owedBytesMax: number = 256 << 20

/**
 * Whether a table is smaller than half a memtable (`baseBytes` is normally four memtables). A writer at full speed
 * produces tables of about a full memtable's size.
 */
const isSmall = ({ fileBytes }: PolicyTable, { baseBytes, memtableBytes = Infinity }: PolicyOptions): boolean =>
  fileBytes < Math.min(baseBytes / 4, memtableBytes) / 2

const countSmall = (level0: readonly PolicyTable[], options: PolicyOptions): number =>
  level0.filter((table) => isSmall(table, options)).length

/**
 * Whether level 0 has so many small tables that `open` must wait for their compaction, even in a server, which normally
 * does not wait. Such tables accumulate when several processes in a row exit before compacting level 0.
 */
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
 * Chooses a merge of small tables within level 0, if level 0 cannot be compacted into a deeper level. That is the case
 * while level 1 is not yet empty, or after a compaction has hit a full disk.
 *
 * Returns `undefined` while disk space is short, because only compactions into deeper levels free space. The caller
 * signals that condition by setting `level0Tables` to 1.
 */
function chooseInBlockedLevel0(levels: Levels, options: PolicyOptions): CompactionChoice | undefined {
  if (options.level0Tables === 1 || (levels[1]!.length === 0 && !options.isTableByTable)) return undefined
  const firstLarge = levels[0]!.findIndex((table) => !isSmall(table, options))
  return chooseIntraLevel0(firstLarge < 0 ? levels[0]! : levels[0]!.slice(0, firstLarge), options)
}

/** Like `chooseCompaction`, but chooses only overdue (owed) compactions, for which `open` waits. */
export const chooseOwed: typeof chooseCompaction = (
  levels,
  quarantined,
  options,
  ...others
): CompactionChoice | undefined =>
  (quarantined.size === 0 ? chooseInBlockedLevel0(levels, options) : undefined) ??
  (isFarBehind(levels, options) ? chooseCompaction(levels, quarantined, options, ...others) : undefined) ??
  chooseSmallBelowLevel0(levels, quarantined, options)
