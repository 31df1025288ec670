import { defaultPolicy } from './compaction-policy.js'
import type { PolicyOptions } from './policy-tables.js'

export interface GrowthOptions {
  readonly memtableBytes: number
  readonly memtableBytesMax: number
  /** For a memtable of `memtableBytes`. */
  readonly policy: PolicyOptions
}

/** The default of `memtableBytesMax`. Up to three memtables are in memory while writers keep their full speed. */
export const memtableBytesMaxFor = (memoryBytes: number): number => Math.min(256 << 20, Math.floor(memoryBytes / 32))

/** With a small memtable, runs begin earlier: as soon as the last level is larger than a full level 0. */
export const policyFor = (memtableBytes: number): PolicyOptions => ({
  ...defaultPolicy,
  baseBytes: Math.min(defaultPolicy.baseBytes, defaultPolicy.level0Tables * memtableBytes),
})

/**
 * The memtable grows with the store, and `baseBytes` with it. Memtables four times as large cause a quarter of the
 * compactions of level 0, and leave a quarter of the runs to merge.
 */
export function sizesFor(
  tablesBytes: number,
  { memtableBytes, memtableBytesMax, policy }: GrowthOptions,
): { memtableBytes: number; policy: PolicyOptions } {
  // In whole multiples, so that the size seldom changes.
  const factor = Math.max(1, Math.floor(Math.min(tablesBytes / 2, memtableBytesMax) / memtableBytes))
  return { memtableBytes: factor * memtableBytes, policy: { ...policy, baseBytes: factor * policy.baseBytes } }
}
