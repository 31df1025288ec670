import { defaultPolicy } from './compaction-policy.js'
import type { PolicyOptions } from './policy-tables.js'

export interface GrowthOptions {
  readonly memtableBytes: number
  readonly memtableBytesMax: number
  /** The compaction policy for a memtable of `memtableBytes`, before any growth. */
  readonly policy: PolicyOptions
}

/**
 * Returns the default `memtableBytesMax` for the available memory. The value allows for the fact that up to three
 * memtables are in memory at once while writers run at full speed.
 */
export const memtableBytesMaxFor = (memoryBytes: number): number => Math.min(256 << 20, Math.floor(memoryBytes / 32))

/**
 * Returns the compaction policy for a memtable size. A small memtable lowers `baseBytes` to the size of a full level 0.
 * That option is the last-level size above which the store keeps sorted runs between level 0 and the last level.
 */
export const policyFor = (memtableBytes: number): PolicyOptions => ({
  ...defaultPolicy,
  baseBytes: Math.min(defaultPolicy.baseBytes, defaultPolicy.level0Tables * memtableBytes),
})

/**
 * Scales the memtable size and the compaction policy's `baseBytes` with the total size of the tables. A memtable four
 * times as large needs a quarter as many level 0 compactions, which leaves a quarter as many sorted runs to merge.
 */
export function sizesFor(
  tablesBytes: number,
  { memtableBytes, memtableBytesMax, policy }: GrowthOptions,
): { memtableBytes: number; policy: PolicyOptions } {
  // Grow in integer multiples, so that the size seldom changes.
  const factor = Math.max(1, Math.floor(Math.min(tablesBytes / 2, memtableBytesMax) / memtableBytes))
  return { memtableBytes: factor * memtableBytes, policy: { ...policy, baseBytes: factor * policy.baseBytes } }
}
