import type { RangeTombstones } from '../range/range-tombstones.js'
import {
  bytesOf,
  type CompactionChoice,
  hasDeletions,
  type Levels,
  level0ScoreOf,
  type PolicyOptions,
  type PolicyTable,
  runBytesOf,
} from './policy-tables.js'
import {
  chooseFullestSlice,
  chooseRunMerge,
  chooseTableSplit,
  chooseTrivialMoves,
  crossesSplitKey,
  slicesOf,
  splitKeysOf,
} from './slice-policy.js'
import { chooseIntraLevel0, chooseSmallTables, isLevel0TooSmall } from './small-table-policy.js'
import { overlap, overlappingInRun, overlapsRun, spanOf, type TableSpan, union } from './table-span.js'

export const defaultPolicy: PolicyOptions = { level0Tables: 4, baseBytes: 256 << 20, growth: 4 }

/**
 * A table that expires completely within this time is not rewritten, because it can soon be dropped without being read.
 */
const expiresSoonMs = 10 * 60_000

export const expiresSoon = ({ latestExpiry = Infinity }: PolicyTable, now: number): boolean =>
  latestExpiry > now && latestExpiry <= now + expiresSoonMs

const entriesOf = (tables: readonly PolicyTable[]): number => tables.reduce((sum, { entries }) => sum + entries, 0)

const spanOfAll = (tables: readonly PolicyTable[]): TableSpan => tables.map(spanOf).reduce(union)

const overlapping = (tables: readonly PolicyTable[], inputs: readonly PolicyTable[]) => {
  const span = spanOfAll(inputs)
  return tables.filter((table) => overlap(spanOf(table), span))
}

/**
 * Returns the size limit for the sorted runs between level 0 and the last level, as a fraction of the last level's
 * size. It is 0 for a small store, which keeps no such runs.
 */
const runShareFor = (lastBytes: number, { baseBytes, growth }: PolicyOptions): number =>
  lastBytes > baseBytes ? 1 / growth : 0

const runShareMax = (levels: Levels, options: PolicyOptions): number => runShareFor(bytesOf(levels.at(-1)!), options)

const runBytesMax = (levels: Levels, options: PolicyOptions): number =>
  runShareMax(levels, options) * bytesOf(levels.at(-1)!)

/**
 * Target maximum number of slices (independently compacted key ranges). Each slice has a table in every sorted run, so
 * more slices would create too many small files.
 */
const slicesMax = 64

/**
 * Whether the store is large enough to have sorted runs above its last level. Such a store is divided into
 * independently compacted key ranges (slices).
 */
export const isSliced = (levels: Levels, options: PolicyOptions): boolean => runShareMax(levels, options) > 0

export const sliceBytesOf = (levels: Levels, { baseBytes }: PolicyOptions): number =>
  Math.max(baseBytes / 2, bytesOf(levels.at(-1)!) / slicesMax)

/**
 * Returns the compaction debt in bytes. It is the size of level 0 if that is due for compaction, plus the larger of two
 * amounts: the size of level 1, and the bytes by which the sorted runs above the last level exceed their limit.
 */
export const compactionDebt = (levels: Levels, options: PolicyOptions): number =>
  debtOfSizes(levels, levels.map(bytesOf), options)

/** Computes `compactionDebt` from the already known size of each level. */
export function debtOfSizes(levels: Levels, bytes: readonly number[], options: PolicyOptions): number {
  const [runs, last] = [bytes.slice(1, -1).reduce((sum, each) => sum + each, 0), bytes.at(-1)!]
  const level0 = level0ScoreOf(levels, options) < 1 || isLevel0TooSmall(levels, runs + last, options) ? 0 : bytes[0]!
  return level0 + Math.max(bytes[1]!, Math.ceil(runs - runShareFor(last, options) * last))
}

/**
 * The compaction picker: returns the most urgent compaction, or `undefined` if none is due. This pure function is
 * called by `LsmBackground`. Compaction debt normally takes priority over tables that are mostly tombstones or expired
 * records.
 *
 * `oldestSnapshot` is the smallest snapshot sequence: newer tombstones and expired records cannot be dropped.
 * `quarantined` lists corrupt tables, which can be moved to another level but cannot be read.
 */
export function chooseCompaction(
  levels: Levels,
  quarantined: ReadonlySet<number>,
  options: PolicyOptions,
  oldestSnapshot = Infinity,
  now = 0,
): CompactionChoice | undefined {
  const [level0, ...below] = levels as [Levels[number], ...Levels]
  const bytesBelow = runBytesOf(levels) + bytesOf(levels.at(-1)!)
  if (level0.length > 0 && quarantined.size === 0 && isLevel0TooSmall(levels, bytesBelow, options))
    return (
      chooseIntraLevel0(level0, options) ?? chooseCompaction([[], ...below], quarantined, options, oldestSnapshot, now)
    )
  const hasDebt = compactionDebt(levels, options) > 0 || (quarantined.size > 0 && level0.length >= options.level0Tables)
  return (
    (hasDebt ? chooseForDebt(levels, quarantined, options) : undefined) ??
    (hasDebt && quarantined.size > 0 ? chooseQuarantinedMove(levels, quarantined) : undefined) ??
    chooseTombstoneDense(levels, quarantined, options, oldestSnapshot) ??
    chooseHalfExpired(levels, quarantined, oldestSnapshot, now) ??
    (hasDebt && options.isTableByTable ? chooseOneTable(levels, quarantined, options) : undefined) ??
    (hasDebt && quarantined.size > 0 ? chooseInQuarantinedSlices(levels, quarantined, options) : undefined) ??
    chooseSmallBelowLevel0(levels, quarantined, options)
  )
}

/**
 * Chooses a merge of small tables below level 0. Each sorted run normally has one small table per slice (independently
 * compacted key range). The runs are therefore merged only if they hold more small tables than that.
 */
export function chooseSmallBelowLevel0(
  levels: Levels,
  quarantined: ReadonlySet<number>,
  options: PolicyOptions,
): CompactionChoice | undefined {
  // Estimate the maximum number of slices (independently compacted key ranges). A slice has between half and twice the
  // size given by `sliceBytesOf`.
  const slices = isSliced(levels, options) ? (2 * bytesOf(levels.at(-1)!)) / sliceBytesOf(levels, options) : 1
  return chooseSmallTables(levels, quarantined, options, slices * (levels.length - 2))
}

/**
 * Chooses a compaction that reduces the compaction debt (the backlog of bytes to compact). Level 1 is emptied first,
 * because the next compaction of level 0 writes its output there. After that, the choice is between level 0 and the
 * levels above the last level, whichever exceeds its limit by more.
 */
function chooseForDebt(
  levels: Levels,
  quarantined: ReadonlySet<number>,
  options: PolicyOptions,
): CompactionChoice | undefined {
  const movable = chooseTrivialMoves(levels)
  if (movable !== undefined) return movable
  const slices = slicesOf(levels)
  const sliceBytes = sliceBytesOf(levels, options)
  const share = runShareMax(levels, options)
  const level0Score = level0ScoreOf(levels, options)
  const runsScore = runBytesOf(levels) / runBytesMax(levels, options) || 0
  const level0 = () =>
    level0Score >= 1 ? chooseLevel0(levels, quarantined, options, splitKeysOf(slices, sliceBytes)) : undefined
  const runs = () => (runsScore > 1 ? chooseFullestSlice(slices, quarantined, share) : undefined)
  if (options.isTableByTable) return level0()
  return (
    // Compact level 0 first if it has twice as many tables as trigger a compaction, because writers are about to be
    // throttled. Waiting for `chooseTableSplit` could take too long: a store written by an earlier release may have
    // many tables to split.
    (level0Score >= 2 && levels[1]!.length === 0 ? level0() : undefined) ??
    chooseTableSplit(slices, quarantined, sliceBytes) ??
    // `share` limits the store-wide size ratio of the sorted runs to the last level. One key range (slice) may reach
    // twice that ratio: slices are merged into the last level in rotation, so the slice that is next has about twice
    // the average.
    chooseRunMerge(slices, quarantined, 2 * share) ??
    (level0Score >= runsScore ? (level0() ?? runs()) : (runs() ?? level0()))
  )
}

/** Returns the oldest of the given level 0 tables that together fit into `bytesMax`, but at least one table. */
function oldestUpTo(tables: readonly PolicyTable[], bytesMax = Infinity): readonly PolicyTable[] {
  return tables.length > 1 && bytesOf(tables) > bytesMax ? oldestUpTo(tables.slice(1), bytesMax) : tables
}

function chooseLevel0(
  levels: Levels,
  quarantined: ReadonlySet<number>,
  options: PolicyOptions,
  splitKeys: readonly Uint8Array[],
): CompactionChoice | undefined {
  const eligible = levels[0]!.slice(levels[0]!.findLastIndex(({ number }) => quarantined.has(number)) + 1)
  const oldest = eligible.slice(-(options.level0InputsMax ?? 16))
  if (oldest.length === 0) return undefined
  const isSmall = runShareMax(levels, options) === 0 && runBytesOf(levels) === 0
  const direct = isSmall ? setUpCompaction(levels, 0, oldest, levels.length - 1, quarantined) : undefined
  if (direct !== undefined) return direct
  const inputs = options.level0InputsMax === undefined ? oldestUpTo(oldest, options.jobBytesMax) : oldest
  const choice = setUpCompaction(levels, 0, inputs, 1, quarantined)
  return (
    choice && {
      ...choice,
      splitKeys,
      isTrivialMove:
        choice.isTrivialMove && inputs[0]!.rangeSpan === undefined && !crossesSplitKey(inputs[0]!, splitKeys),
    }
  )
}

/**
 * Chooses the next compaction that helps to move quarantined (corrupt) tables to deeper levels, starting with the
 * uppermost table. This frees the upper levels for newer records.
 */
function chooseQuarantinedMove(levels: Levels, quarantined: ReadonlySet<number>): CompactionChoice | undefined {
  const stuck = new Set<PolicyTable>()
  /**
   * Returns a compaction that moves one of `tables` to the next level. If overlapping tables in that level block the
   * move of a corrupt table, the compaction moves one of those tables down instead.
   */
  const pushDown = (tables: readonly PolicyTable[], level: number): CompactionChoice | undefined => {
    if (level === levels.length - 1) return undefined
    for (const table of tables.filter((each) => !stuck.has(each))) {
      const below = overlapping(levels[level + 1]!, [table])
      const isQuarantined = quarantined.has(table.number)
      if (isQuarantined && below.length === 0)
        return { inputs: [table.number], outputLevel: level + 1, isBottommost: false, isTrivialMove: true }
      const choice = isQuarantined
        ? pushDown(below, level + 1)
        : setUpCompaction(levels, level, [table], level + 1, quarantined)
      if (choice !== undefined) return choice
      stuck.add(table)
    }
    return undefined
  }
  for (let level = 0; level < levels.length - 1; level++) {
    const tables = level === 0 ? levels[0]!.slice(-1) : levels[level]!
    const choice = pushDown(
      tables.filter(({ number }) => quarantined.has(number)),
      level,
    )
    if (choice !== undefined) return choice
  }
  return undefined
}

/**
 * Chooses one intact table to compact in a slice (an independently compacted key range) that contains a corrupt table.
 * Such a slice cannot be merged in a single job, because the job could not read that table.
 */
function chooseInQuarantinedSlices(
  levels: Levels,
  quarantined: ReadonlySet<number>,
  options: PolicyOptions,
): CompactionChoice | undefined {
  const blocked = slicesOf(levels).filter((slice) => slice.levels.flat().some(({ number }) => quarantined.has(number)))
  return chooseOneTable(
    levels,
    quarantined,
    options,
    levels.map((_, level) => blocked.flatMap((slice) => slice.levels[level]!)),
  )
}

/**
 * Chooses one table to merge into the next level. Normally the table comes from level 1. If the levels between level 0
 * and the last level together exceed their size limit, the deepest of those levels is tried first.
 */
function chooseOneTable(
  levels: Levels,
  quarantined: ReadonlySet<number>,
  options: PolicyOptions,
  candidates = levels,
): CompactionChoice | undefined {
  const deepest = runBytesOf(levels) > runBytesMax(levels, options) ? levels.length - 2 : 1
  for (let level = deepest; level > 0; level--)
    for (const table of candidates[level]!) {
      const choice = setUpCompaction(levels, level, [table], level + 1, quarantined)
      if (choice !== undefined) return choice
    }
  return undefined
}

/**
 * Chooses a table that has range tombstones, or in which more than half the records are tombstones. Such a table is
 * compacted even if no other compaction is due, because the records that it deletes still take up space in deeper
 * levels.
 *
 * A last-level table is chosen only once all its tombstones can be dropped, because otherwise it would be rewritten
 * endlessly. A table is also skipped if its tombstones are few compared with the records to rewrite in the next level,
 * unless the disk is full.
 */
function chooseTombstoneDense(
  levels: Levels,
  quarantined: ReadonlySet<number>,
  options: PolicyOptions,
  oldestSnapshot: number,
): CompactionChoice | undefined {
  for (let level = 1; level < levels.length; level++) {
    const isLast = level === levels.length - 1
    for (const table of levels[level]!) {
      const dead = table.tombstones + (isLast ? (table.olderVersions ?? 0) : 0)
      if (dead * 2 <= table.entries && table.rangeSpan === undefined) continue
      if (isLast && table.largestSequence > oldestSnapshot) continue
      const isForced = isLast || table.rangeSpan !== undefined || options.isTableByTable === true
      if (!isForced && 3 * dead < entriesOf(overlappingInRun(levels[level + 1]!, spanOf(table)))) continue
      const choice = setUpCompaction(levels, level, [table], Math.min(level + 1, levels.length - 1), quarantined)
      if (choice !== undefined) return choice
    }
  }
  return undefined
}

/**
 * Chooses a table in which at least half the records have expired, to be rewritten without them. That threshold ensures
 * that the compaction writes less than it drops.
 *
 * A table that overlaps tables in deeper levels is not chosen, because its expired records must keep hiding older
 * versions there. Those records are dropped later, when their key range is merged into the last level.
 */
function chooseHalfExpired(
  levels: Levels,
  quarantined: ReadonlySet<number>,
  oldestSnapshot: number,
  now: number,
): CompactionChoice | undefined {
  for (let level = 1; level < levels.length; level++) {
    for (const table of levels[level]!) {
      const { halfExpiry = Infinity, latestExpiry = Infinity, largestSequence } = table
      if (halfExpiry > now || latestExpiry <= now + expiresSoonMs || largestSequence > oldestSnapshot) continue
      const choice = setUpCompaction(levels, level, [table], level, quarantined)
      if (choice?.isBottommost) return choice
    }
  }
  return undefined
}

function setUpCompaction(
  levels: Levels,
  level: number,
  chosen: readonly PolicyTable[],
  outputLevel: number,
  quarantined: ReadonlySet<number>,
): CompactionChoice | undefined {
  const below = level === outputLevel ? [] : overlapping(levels[outputLevel]!, chosen)
  const inputs = [...chosen, ...below]
  if (inputs.some((table) => quarantined.has(table.number))) return undefined
  const isBottommost = levels.slice(outputLevel + 1).every((tables) => overlapping(tables, inputs).length === 0)
  // Only a single table can be trivially moved, because several level 0 tables may contain the same key.
  const isTrivialMove =
    level !== outputLevel && below.length === 0 && chosen.length === 1 && !(isBottommost && hasDeletions(chosen[0]!))
  return { inputs: inputs.map((table) => table.number), outputLevel, isBottommost, isTrivialMove }
}

/** Returns the tables that are completely covered by newer range tombstones, and can be dropped without being read. */
export function chooseCovered(
  levels: Levels,
  rangeTombstones: RangeTombstones,
  snapshots: readonly number[],
): number[] {
  if (rangeTombstones.isEmpty) return []
  return levels
    .flat()
    .filter((table) =>
      rangeTombstones.coversAll(spanOf(table), table.smallestSequence, table.largestSequence, snapshots),
    )
    .map(({ number }) => number)
}

/**
 * Returns the tables whose records have all expired, and which can be dropped without being read. A table with older
 * records below it is kept, because dropping it would resurrect them.
 */
export function chooseExpired(levels: Levels, now: number): number[] {
  const isExpired = ({ latestExpiry = Infinity }: PolicyTable) => latestExpiry <= now
  if (!levels.some((tables) => tables.some(isExpired))) return []
  const expired: number[] = []
  const deeper: PolicyTable[][] = []
  // Visit the runs from oldest to newest. Each level 0 table is its own run, and level 0 lists its oldest table last.
  for (const run of [...levels[0]!.map((table) => [table]), ...levels.slice(1)].reverse()) {
    const kept: PolicyTable[] = []
    for (const table of run)
      if (isExpired(table) && !deeper.some((tables) => overlapsRun(tables, spanOf(table)))) expired.push(table.number)
      else kept.push(table)
    deeper.push(kept)
  }
  return expired
}

/** Returns the next time at which some table becomes half or fully expired, or `Infinity` if none will. */
export function nextExpiry(levels: Levels, now: number): number {
  let next = Infinity
  for (const tables of levels) {
    for (const { halfExpiry = Infinity, latestExpiry = Infinity } of tables) {
      if (halfExpiry > now) next = Math.min(next, halfExpiry)
      else if (latestExpiry > now) next = Math.min(next, latestExpiry)
    }
  }
  return next
}

/**
 * In a large store, compacts as much of level 0 into a new sorted run as free disk space allows. Level 0 tables span
 * wide key ranges, so `chooseManualCompaction` would otherwise have to rewrite the entire store in one compaction.
 */
export function chooseLevel0ForManualCompaction(levels: Levels, options: PolicyOptions): CompactionChoice | undefined {
  if (levels[0]!.length === 0 || !isSliced(levels, options)) return undefined
  const splitKeys = splitKeysOf(slicesOf(levels), sliceBytesOf(levels, options))
  return {
    ...setUpCompaction(levels, 0, oldestUpTo(levels[0]!, options.jobBytesMax), 1, new Set())!,
    splitKeys,
    isTrivialMove: false,
  }
}

/** Chooses all tables that overlap a range, to be rewritten into the last level. */
export function chooseManualCompaction(
  levels: Levels,
  overlapsRange: (table: PolicyTable) => boolean,
): CompactionChoice | undefined {
  let inputs = levels.flat().filter(overlapsRange)
  if (inputs.length === 0) return undefined
  // Add every table that overlaps the inputs, or a newer record could end up below an older one.
  for (let count = 0; count !== inputs.length;) {
    count = inputs.length
    inputs = overlapping(levels.flat(), inputs)
  }
  return {
    inputs: inputs.map((table) => table.number),
    outputLevel: levels.length - 1,
    isBottommost: true,
    isTrivialMove: false,
  }
}
