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
  // With many unflushed memtables, the delay almost stops the writers. This bounds memory use, since small memtables
  // can fill faster than a slow disk flushes them.
  const flushDelay = memtables <= 1 ? 0 : Math.min(delayMsMax, 3 ** (memtables - 1))
  const compactionDelay = level0Tables <= 8 ? 0 : Math.min(50, (level0Tables - 8) * 2)
  // Delay writers further if level 0 keeps growing despite `compactionDelay`, which still allows 20 MiB/s. Compaction
  // may be slower than that when other programs keep the CPU busy, because its low-priority thread then gets only a
  // tenth of a core.
  const starvationDelay =
    isCompacting && level0Tables > 32 ? Math.min(delayMsMax, 50 * 2 ** ((level0Tables - 32) / 4)) : 0
  return Math.max(flushDelay, compactionDelay, starvationDelay)
}
