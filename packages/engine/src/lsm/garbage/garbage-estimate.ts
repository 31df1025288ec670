import type { KeyInterval } from '../../keys/scan-range.js'
import { expiresSoon } from '../compaction/compaction-policy.js'
import type { Levels, PolicyTable } from '../compaction/policy-tables.js'
import { overlappingInRun, spanOf } from '../compaction/table-span.js'
import type { RangeFragment } from '../range/range-tombstones.js'
import type { GarbageSample } from './garbage-policy.js'

/**
 * Estimates each table's garbage from metadata alone. It assumes that no snapshot is open, and that each tombstone
 * deletes one older record of average size. An overestimate causes at most one unnecessary compaction, because after a
 * compaction into the last level nothing is left that this function would count.
 */
export function estimateGarbage(
  levels: Levels,
  rangeTombstones: readonly RangeFragment[],
  bytesIn: (table: PolicyTable, range: KeyInterval) => number,
  now: number,
): GarbageSample[] {
  const shares = new Map<PolicyTable, number>()
  const add = (table: PolicyTable, share: number): void => {
    if (share > 0) shares.set(table, Math.min(1, (shares.get(table) ?? 0) + share))
  }
  // All sorted runs, newest first. Each level 0 table is its own run.
  const runs = [...levels[0]!.map((table) => [table]), ...levels.slice(1)]
  for (const [age, run] of runs.entries()) {
    for (const table of run) {
      add(table, expiredShare(table, now) + (table.olderVersions ?? 0) / table.entries)
      if (table.tombstones === 0) continue
      const older = runs.slice(age + 1).flatMap((each) => overlappingInRun(each, spanOf(table)))
      const entries = older.reduce((sum, each) => sum + each.entries - each.tombstones, 1)
      for (const each of older) add(each, table.tombstones / entries)
    }
    for (const range of rangeTombstones) {
      const span = { ...range, isUpperInclusive: false }
      for (const table of overlappingInRun(run, span))
        if (table.largestSequence < range.sequences[0]!) add(table, bytesIn(table, range) / table.fileBytes)
    }
  }
  return [...shares].map(([table, share]) => ({ key: table.smallestKey, bytes: share * table.fileBytes }))
}

function expiredShare(table: PolicyTable, now: number): number {
  const { halfExpiry = Infinity, latestExpiry = Infinity } = table
  if (latestExpiry <= now) return 1
  return halfExpiry <= now && !expiresSoon(table, now) ? 0.5 : 0
}
