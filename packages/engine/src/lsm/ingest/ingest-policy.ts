import { overlap, overlapsRun, type SpannedTable, spanOf, type TableSpan } from '../compaction/table-span.js'

/** The key range and output level of a running compaction. */
export interface RunningCompaction {
  span: TableSpan
  outputLevel: number
}

/**
 * Returns the deepest level that can take an ingested table, which is newer than all other tables. Level 0 is always
 * possible.
 *
 * Reads stop at the first level that contains a key, so the table must overlap nothing in its level or above. It must
 * also not overlap the key range of a running compaction into that level, whose output may span gaps between the
 * inputs.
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
