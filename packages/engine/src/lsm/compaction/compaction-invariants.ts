/*
 * The invariants of an LSM store's levels and compactions. They restate what the policies must ensure, without using
 * them. See docs/internals/engine/durability.md#invariants.
 */
import { compareBytes } from '../../bytes/bytes.js'
import { invariant } from '../../errors/invariant.js'
import type { CompactionChoice, Levels } from './policy-tables.js'
import {
  contains,
  endsBefore,
  overlap,
  overlappingInRun,
  type SpannedTable,
  spanOf,
  type TableSpan,
  union,
} from './table-span.js'

type NumberedTable = SpannedTable & { number: number }
type LeveledTable = NumberedTable & { level: number }

/** Returns two tables that overlap although they are in the same level below level 0, if there are any. */
export function findOverlap<T extends LeveledTable>(tables: Iterable<T>): [T, T] | undefined {
  const sorted = [...tables]
    .filter(({ level }) => level > 0)
    .map((table) => ({ table, span: spanOf(table) }))
    .sort((a, b) => a.table.level - b.table.level || compareBytes(a.span.lower, b.span.lower))
  for (let i = 1; i < sorted.length; i++) {
    const [before, after] = [sorted[i - 1]!, sorted[i]!]
    if (before.table.level === after.table.level && !endsBefore(before.span, after.span.lower))
      return [before.table, after.table]
  }
  return undefined
}

/** Checks that each level below level 0 is still a sorted run after an edit. The cost is in proportion to the edit. */
export function checkSortedRuns(levels: Levels, added: readonly LeveledTable[], dropped: readonly number[]): void {
  const isDropped = new Set(dropped)
  const neighbours = new Map<number, LeveledTable>()
  for (const table of added) {
    const { level, number } = table
    invariant(levels[level] !== undefined, 'level %s of table %s must exist', level, number)
    if (level === 0) continue
    for (const other of overlappingInRun(levels[level], spanOf(table)))
      if (!isDropped.has(other.number)) neighbours.set(other.number, { ...other, level })
  }
  const [a, b] = findOverlap([...added, ...neighbours.values()]) ?? []
  invariant(a === undefined, 'tables %s and %s of level %s must not overlap', a?.number, b?.number, a?.level)
}

/**
 * Checks a compaction before it starts. Reads take a key's record from the uppermost table that has one, so the
 * compaction must keep the order of its inputs and all other tables that overlap them.
 */
export function checkCompaction(levels: Levels, { inputs, outputLevel, isBottommost }: CompactionChoice): void {
  const isInput = new Set(inputs)
  const missing = new Set(inputs)
  invariant(inputs.length > 0, 'a compaction must have an input')
  for (const [level, tables] of levels.entries())
    for (const [index, input] of tables.entries()) {
      if (!missing.delete(input.number)) continue
      const { number } = input
      invariant(level <= outputLevel, 'a compaction must not move table %s up to level %s', number, outputLevel)
      const span = spanOf(input)
      for (let deeper = level; deeper < levels.length; deeper++) {
        const older = (
          deeper === 0
            ? tables.slice(index + 1).filter((table) => overlap(spanOf(table), span))
            : overlappingInRun(levels[deeper]!, span)
        ).find((table) => !isInput.has(table.number))
        if (older === undefined) continue
        invariant(
          deeper > outputLevel || outputLevel === 0,
          'a compaction must not move table %s to level %s without the older table %s of level %s',
          number,
          outputLevel,
          older.number,
          deeper,
        )
        invariant(
          !isBottommost,
          'a compaction that drops tombstones must have no older table below it, but table %s lies below table %s',
          older.number,
          number,
        )
      }
    }
  const [dead] = missing
  invariant(dead === undefined, 'input table %s of a compaction must be live', dead)
}

/**
 * Checks the tables that a compaction job has written from the keys of `inputs` in `[from, to)`. An input with wrong
 * keys under valid checksums also leads to wrong outputs. So before a rule counts as broken, `verifyInputs` is called,
 * which must throw if an input is corrupt.
 */
export function checkOutputs(
  inputs: readonly SpannedTable[],
  outputs: readonly NumberedTable[],
  { from, to }: { from?: Uint8Array | undefined; to?: Uint8Array | undefined },
  verifyInputs: () => void,
): void {
  const range = inputs.map(spanOf).reduce(union)
  let previous: TableSpan | undefined
  for (const table of outputs) {
    const span = spanOf(table)
    const isInOrder = previous === undefined || endsBefore(previous, span.lower)
    const isInRange =
      contains(range, span) && contains({ lower: from ?? span.lower, upper: to, isUpperInclusive: false }, span)
    if (!isInOrder || !isInRange) verifyInputs()
    invariant(isInOrder, 'output table %s of a compaction must follow the previous one in key order', table.number)
    invariant(isInRange, 'output table %s must lie within the key range of its compaction', table.number)
    previous = span
  }
}
