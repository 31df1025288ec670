import type { RangeTombstones } from '../range/range-tombstones.js'
import {
  bytesOf,
  type CompactionChoice,
  hasDeletions,
  type Levels,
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

/** A table of which all will have expired within this time is not rewritten: then it is dropped without being read. */
const expiresSoonMs = 10 * 60_000

export const expiresSoon = ({ latestExpiry = Infinity }: PolicyTable, now: number): boolean =>
  latestExpiry > now && latestExpiry <= now + expiresSoonMs

const entriesOf = (tables: readonly PolicyTable[]): number => tables.reduce((sum, { entries }) => sum + entries, 0)

const spanOfAll = (tables: readonly PolicyTable[]): TableSpan => tables.map(spanOf).reduce(union)

const overlapping = (tables: readonly PolicyTable[], inputs: readonly PolicyTable[]) => {
  const span = spanOfAll(inputs)
  return tables.filter((table) => overlap(spanOf(table), span))
}

/** The bytes that the runs may have, as a share of the last level. */
const runShareFor = (lastBytes: number, { baseBytes, growth }: PolicyOptions): number =>
  lastBytes > baseBytes ? 1 / growth : 0

const runShareMax = (levels: Levels, options: PolicyOptions): number => runShareFor(bytesOf(levels.at(-1)!), options)

const runBytesMax = (levels: Levels, options: PolicyOptions): number =>
  runShareMax(levels, options) * bytesOf(levels.at(-1)!)

/** Each slice has a table of each run, so more slices would mean very many small files. */
const slicesMax = 64

/** Whether the store is large enough to have runs, and so slices. */
export const isSliced = (levels: Levels, options: PolicyOptions): boolean => runShareMax(levels, options) > 0

export const sliceBytesOf = (levels: Levels, { baseBytes }: PolicyOptions): number =>
  Math.max(baseBytes / 2, bytesOf(levels.at(-1)!) / slicesMax)

/** Bytes that compaction still has to move: level 0 if it is due, and level 1 or what the runs have too much. */
export const compactionDebt = (levels: Levels, options: PolicyOptions): number =>
  debtOfSizes(levels, levels.map(bytesOf), options)

/** The same if the bytes of each level are known. */
export function debtOfSizes(levels: Levels, bytes: readonly number[], options: PolicyOptions): number {
  const [runs, last] = [bytes.slice(1, -1).reduce((sum, each) => sum + each, 0), bytes.at(-1)!]
  const level0 =
    levels[0]!.length < options.level0Tables || isLevel0TooSmall(levels, runs + last, options) ? 0 : bytes[0]!
  return level0 + Math.max(bytes[1]!, Math.ceil(runs - runShareFor(last, options) * last))
}

/**
 * Returns the most urgent compaction, or `undefined` if none is due. Depends on nothing but its arguments. Tables that are
 * mostly tombstones or expired records come last. `oldestSnapshot` is the smallest snapshot sequence: tombstones and
 * expired records newer than it cannot be dropped. `quarantined` tables are damaged: they can change their level, but cannot be read.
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

/** Merges small tables below level 0. In each slice, one table for each run is normal. */
export function chooseSmallBelowLevel0(
  levels: Levels,
  quarantined: ReadonlySet<number>,
  options: PolicyOptions,
): CompactionChoice | undefined {
  // Slices have between half of `sliceBytesOf` and twice that.
  const slices = isSliced(levels, options) ? (2 * bytesOf(levels.at(-1)!)) / sliceBytesOf(levels, options) : 1
  return chooseSmallTables(levels, quarantined, options, slices * (levels.length - 2))
}

/** Level 1 is freed first. Then comes level 0 or the runs, whichever is further above its limit. */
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
  const level0Score = levels[0]!.length / options.level0Tables
  const runsScore = runBytesOf(levels) / runBytesMax(levels, options) || 0
  const level0 = () =>
    level0Score >= 1 ? chooseLevel0(levels, quarantined, options, splitKeysOf(slices, sliceBytes)) : undefined
  const runs = () => (runsScore > 1 ? chooseFullestSlice(slices, quarantined, share) : undefined)
  if (options.isTableByTable) return level0()
  return (
    // From here on writers would be slowed, and a store of an earlier release has many tables to cut.
    (level0Score >= 2 && levels[1]!.length === 0 ? level0() : undefined) ??
    chooseTableSplit(slices, quarantined, sliceBytes) ??
    // Slices take turns, so the fullest has twice the share of all.
    chooseRunMerge(slices, quarantined, 2 * share) ??
    (level0Score >= runsScore ? (level0() ?? runs()) : (runs() ?? level0()))
  )
}

/** The oldest of these tables of level 0 that fit into `bytesMax`, and one at least. */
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

/** Moves busy tables down, uppermost first, so that the levels above them are free for newer records. */
function chooseQuarantinedMove(levels: Levels, quarantined: ReadonlySet<number>): CompactionChoice | undefined {
  const stuck = new Set<PolicyTable>()
  /** The next step that takes one of the tables out of its level. */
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

/** A slice with a busy table cannot be merged as a whole, so its other tables go down one by one. */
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

/** Merges one table of a run into the next level: of the deepest run if the runs are too large, or else of level 1. */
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
 * Chooses a table of which more than half is tombstones, or that has deleted ranges, even if nothing else is due: the
 * records that it deletes take space below it. In the last level, it waits until all tombstones can be dropped, or else
 * it would be rewritten for ever. Unless the disk is full, a few tombstones do not cause a rewrite of many records.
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
 * Chooses a table of which half has expired, to be rewritten without that half. So what all of these compactions write
 * is less than what they drop. Where older records lie below the table, its expired ones are needed as tombstones, and
 * it waits for the merge of its slice.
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
  // Several tables of level 0 may have the same key, so they are never just moved.
  const isTrivialMove =
    level !== outputLevel && below.length === 0 && chosen.length === 1 && !(isBottommost && hasDeletions(chosen[0]!))
  return { inputs: inputs.map((table) => table.number), outputLevel, isBottommost, isTrivialMove }
}

/** Returns the tables whose records all lie in ranges deleted later: they can be dropped without reading them. */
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
 * Returns the tables whose records have all expired: they can be dropped without reading them. If older records lie
 * below such a table, it stays, or they would be visible again.
 */
export function chooseExpired(levels: Levels, now: number): number[] {
  const isExpired = ({ latestExpiry = Infinity }: PolicyTable) => latestExpiry <= now
  if (!levels.some((tables) => tables.some(isExpired))) return []
  const expired: number[] = []
  const deeper: PolicyTable[][] = []
  // From the last level upwards. In level 0, each table is a run, and the oldest is the last one.
  for (const run of [...levels[0]!.map((table) => [table]), ...levels.slice(1)].reverse()) {
    const kept: PolicyTable[] = []
    for (const table of run)
      if (isExpired(table) && !deeper.some((tables) => overlapsRun(tables, spanOf(table)))) expired.push(table.number)
      else kept.push(table)
    deeper.push(kept)
  }
  return expired
}

/** Returns the next time at which half of a table, or all of it, will have expired; `Infinity`: there is none. */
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

/** In a large store, makes a run of as much of level 0 as the disk has room for. Otherwise its wide tables would draw every slice into `chooseManualCompaction`. */
export function chooseLevel0ForManualCompaction(levels: Levels, options: PolicyOptions): CompactionChoice | undefined {
  if (levels[0]!.length === 0 || !isSliced(levels, options)) return undefined
  const splitKeys = splitKeysOf(slicesOf(levels), sliceBytesOf(levels, options))
  return {
    ...setUpCompaction(levels, 0, oldestUpTo(levels[0]!, options.jobBytesMax), 1, new Set())!,
    splitKeys,
    isTrivialMove: false,
  }
}

/** Chooses everything that overlaps a range, to be rewritten into the last level. */
export function chooseManualCompaction(
  levels: Levels,
  overlapsRange: (table: PolicyTable) => boolean,
): CompactionChoice | undefined {
  let inputs = levels.flat().filter(overlapsRange)
  if (inputs.length === 0) return undefined
  // Whatever overlaps the inputs has to join them, or a newer record could move below an older one.
  for (let count = 0; count !== inputs.length; ) {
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
