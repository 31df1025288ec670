import { overlap, overlapsRun, type SpannedTable, spanOf, type TableSpan } from '../compaction/table-span.js'

/** A running compaction and where its output will be. */
export interface RunningCompaction {
  span: TableSpan
  outputLevel: number
}

/**
 * Returns the deepest level for a table that is newer than all others. Reads stop at the first level that has a key, so
 * no table of its own level or above may overlap it. It must not overlap the output of a running compaction in the same
 * level either: that may span gaps between the inputs. Level 0 always takes it.
 */
export function ingestLevel(
  table: SpannedTable,
  levels: readonly (readonly SpannedTable[])[],
  running: RunningCompaction | undefined,
): number {
  const span = spanOf(table)
  let deepest = 0
  for (const [level, tables] of levels.entries()) {
    if (level === 0 ? tables.some((other) => overlap(span, spanOf(other))) : overlapsRun(tables, span)) break
    if (running?.outputLevel === level && overlap(span, running.span)) continue
    deepest = level
  }
  return deepest
}
