/** How far background work is behind the writers. */
export interface WriteDebt {
  /** Number of sealed memtables that are waiting to be flushed. */
  memtables: number
  level0Tables: number
  /**
   * Whether a compaction is running. False while level 0 cannot be compacted, for example because of a corrupt table.
   * Longer write delays would not shrink level 0 in that case.
   */
  isCompacting: boolean
}

const delayMsMax = 5000

/**
 * Returns the write delay in milliseconds per MiB written. It is 0 while background work keeps up, and grows with the
 * backlog, so writers slow down gradually instead of stalling for seconds.
 */
export function delayPerMiB({ memtables, level0Tables, isCompacting }: WriteDebt): number {
  // Many sealed memtables almost stop the writers, because memtables use memory, and small ones fill faster than a slow
  // disk can flush them.
  const flushDelay = memtables <= 1 ? 0 : Math.min(delayMsMax, 3 ** (memtables - 1))
  const compactionDelay = level0Tables <= 8 ? 0 : Math.min(50, (level0Tables - 8) * 2)
  // When other programs keep the CPU busy, compactions get a tenth of a core, and may fall behind even at the 20 MiB/s
  // that `compactionDelay` allows.
  const starvationDelay =
    isCompacting && level0Tables > 32 ? Math.min(delayMsMax, 50 * 2 ** ((level0Tables - 32) / 4)) : 0
  return Math.max(flushDelay, compactionDelay, starvationDelay)
}
