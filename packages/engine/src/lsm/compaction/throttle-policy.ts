/** How far background work is behind the writers. */
export interface WriteDebt {
  /** Sealed memtables that wait for their flush. */
  memtables: number
  level0Tables: number
  /** False while level 0 is stuck, for example on a damaged table. Then longer pauses would not shrink it. */
  isCompacting: boolean
}

const delayMsMax = 5000

/**
 * Returns how many milliseconds a writer pauses for each MiB it writes: none while background work keeps up, and more
 * the further it falls behind. So writers slow down gradually and never stop for seconds.
 */
export function delayPerMiB({ memtables, level0Tables, isCompacting }: WriteDebt): number {
  // With many memtables writers almost stop: memtables take memory, and small ones fill faster than a slow disk takes
  // them.
  const flushDelay = memtables <= 1 ? 0 : Math.min(delayMsMax, 3 ** (memtables - 1))
  const compactionDelay = level0Tables <= 8 ? 0 : Math.min(50, (level0Tables - 8) * 2)
  // Beside other busy programs, compactions get a tenth of a core, and even 20 MiB a second may be too much for them.
  const starvationDelay =
    isCompacting && level0Tables > 32 ? Math.min(delayMsMax, 50 * 2 ** ((level0Tables - 32) / 4)) : 0
  return Math.max(flushDelay, compactionDelay, starvationDelay)
}
