import type { StoreStats } from '../interface/store.js'
import type { WriteThrottle } from '../log/write-throttle.js'
import { debtOfSizes } from './compaction/compaction-policy.js'
import type { PolicyOptions } from './compaction/policy-tables.js'
import type { LsmBackground } from './lsm-background.js'
import type { MemtableLog } from './memtable-log.js'
import type { VersionSet } from './version-set.js'

const sum = (numbers: readonly number[]) => numbers.reduce((total, number) => total + number, 0)
const ratio = (a: number, b: number) => (b === 0 ? 1 : a / b)

/**
 * Collects the statistics of an LSM store. Write amplification, stalls, cache hits and job counters cover the time
 * since the store was opened.
 */
export function lsmStats(
  log: MemtableLog,
  versionSet: VersionSet,
  background: LsmBackground,
  { pauses }: WriteThrottle,
  policy: PolicyOptions,
): Omit<StoreStats, 'readOnlyReason' | 'writesRefused'> {
  const { tablesByLevel, metasByLevel, levels, bytes: tableBytes } = versionSet.version
  const memtables = [...log.sealed, log.active]
  const retainedBytes = sum([...versionSet.retainedSegments].map(({ bytes }) => bytes))
  const levelBytes = levels.map(({ bytes }) => bytes)
  const { counters } = background
  const details: Record<string, number> = {
    'lsm.memtables': memtables.length,
    'lsm.memtable.keys': sum(memtables.map(({ keys }) => keys)),
    'lsm.pausedMs': pauses.totalMs,
    'lsm.stalls': pauses.count,
    'lsm.longestStallMs': pauses.longestMs,
    'lsm.bytesWritten': log.bytesWritten,
    'lsm.kept.bytes': retainedBytes,
    'lsm.unmappedBytes': sum(levels.map(({ unmappedBytes }) => unmappedBytes)),
    'lsm.debtBytes': debtOfSizes(metasByLevel, levelBytes, policy),
    // Bytes written to files per byte written to the store.
    'lsm.amplification.write': ratio(
      log.bytesWritten + counters.bytesFlushed + counters.bytesCompacted,
      log.bytesWritten,
    ),
    // Sources that a read of an absent key must check: the memtables, the level 0 tables, and one table per deeper
    // level.
    'lsm.amplification.read':
      memtables.length + tablesByLevel[0]!.length + levelBytes.slice(1).filter((bytes) => bytes > 0).length,
    // Total table bytes per byte in the deepest non-empty level, whose tables do not overlap.
    'lsm.amplification.space': ratio(tableBytes, levelBytes.findLast((bytes) => bytes > 0) ?? 0),
    'lsm.cache.bytes': versionSet.cache.stats.bytes,
    'lsm.cache.hits': versionSet.cache.stats.hits,
    'lsm.cache.misses': versionSet.cache.stats.misses,
  }
  for (const [name, value] of Object.entries(counters)) details[`lsm.${name}`] = value
  for (const [level, bytes] of levelBytes.entries()) {
    details[`lsm.level${level}.tables`] = tablesByLevel[level]!.length
    details[`lsm.level${level}.bytes`] = bytes
  }
  return {
    sequence: log.sequence,
    keysEstimate: Math.max(
      0,
      sum(memtables.map(({ liveKeys }) => liveKeys)) + sum(levels.map(({ keysEstimate }) => keysEstimate)),
    ),
    diskBytes: tableBytes + retainedBytes + sum(memtables.map(({ file }) => file.capacity)),
    memoryBytes:
      sum(memtables.map(({ memoryBytes }) => memoryBytes)) +
      sum(levels.map((level) => level.memoryBytes())) +
      log.pooledCells.byteLength +
      versionSet.cache.stats.bytes,
    details,
  }
}
