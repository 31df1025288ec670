import { CorruptionError } from '../errors/errors.js'
import { tablePath } from '../manifest/file-names.js'
import type { TableMeta } from '../manifest/manifest-state.js'
import { findOverlap } from './compaction/compaction-invariants.js'

/**
 * Returns an error if tables that were read from disk overlap within a level, so that reads would miss records. A
 * repair merges such tables.
 */
export function overlapDamage(directory: string, tables: Iterable<TableMeta>): CorruptionError | undefined {
  const pair = findOverlap(tables)
  if (pair === undefined) return undefined
  const [first, second] = pair
  const what = `its keys overlap those of ${tablePath(directory, first.number)}, which is also in level ${first.level}`
  return new CorruptionError(tablePath(directory, second.number), 0, what)
}
