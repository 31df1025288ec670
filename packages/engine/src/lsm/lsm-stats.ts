import type { WriteThrottle } from '../log/write-throttle.js'
import type { StoreStats } from '../store.js'
import { debtOfSizes } from './compaction/compaction-policy.js'
import type { PolicyOptions } from './compaction/policy-tables.js'
import type { LsmBackground } from './lsm-background.js'
import type { MemtableLog } from './memtable-log.js'
import type { Tree } from './tree.js'

const sum = (numbers: readonly number[]) => numbers.reduce((total, number) => total + number, 0)
const ratio = (a: number, b: number) => (b === 0 ? 1 : a / b)

/** The statistics of a store. Write amplification, stalls, cache and counters are counted since it was opened. */
export function lsmStats(
  log: MemtableLog,
  tree: Tree,
  background: LsmBackground,
  { pauses }: WriteThrottle,
  policy: PolicyOptions,
): Omit<StoreStats, 'readOnlyReason' | 'writesRefused'> {
  const { levels, metas, parts, bytes: tableBytes } = tree.version
  const memtables = [...log.sealed, log.active]
  const keptBytes = sum([...tree.keptSegments].map(({ bytes }) => bytes))
  const levelBytes = parts.map(({ bytes }) => bytes)
  const { counters } = background
  const details: Record<string, number> = {
    'lsm.memtables': memtables.length,
    'lsm.memtable.keys': sum(memtables.map(({ keys }) => keys)),
    'lsm.pausedMs': pauses.totalMs,
    'lsm.stalls': pauses.count,
    'lsm.longestStallMs': pauses.longestMs,
    'lsm.bytesWritten': log.bytesWritten,
    'lsm.kept.bytes': keptBytes,
    'lsm.unmappedBytes': sum(parts.map(({ unmappedBytes }) => unmappedBytes)),
    'lsm.debtBytes': debtOfSizes(metas, levelBytes, policy),
    // Bytes written to files for each byte written to the store.
    'lsm.amplification.write': ratio(
      log.bytesWritten + counters.bytesFlushed + counters.bytesCompacted,
      log.bytesWritten,
    ),
    // What a read of an absent key has to look at: memtables, tables of level 0, and one table in each further level.
    'lsm.amplification.read':
      memtables.length + levels[0]!.length + levelBytes.slice(1).filter((bytes) => bytes > 0).length,
    // Bytes of all tables for each byte in the deepest level, which holds no key twice.
    'lsm.amplification.space': ratio(tableBytes, levelBytes.findLast((bytes) => bytes > 0) ?? 0),
    'lsm.cache.bytes': tree.cache.stats.bytes,
    'lsm.cache.hits': tree.cache.stats.hits,
    'lsm.cache.misses': tree.cache.stats.misses,
  }
  for (const [name, value] of Object.entries(counters)) details[`lsm.${name}`] = value
  for (const [level, bytes] of levelBytes.entries()) {
    details[`lsm.level${level}.tables`] = levels[level]!.length
    details[`lsm.level${level}.bytes`] = bytes
  }
  return {
    sequence: log.sequence,
    keysEstimate: Math.max(
      0,
      sum(memtables.map(({ liveKeys }) => liveKeys)) + sum(parts.map(({ keysEstimate }) => keysEstimate)),
    ),
    diskBytes: tableBytes + keptBytes + sum(memtables.map(({ file }) => file.capacity)),
    memoryBytes:
      sum(memtables.map(({ memoryBytes }) => memoryBytes)) +
      sum(parts.map((part) => part.memoryBytes())) +
      log.spareCells.byteLength +
      tree.cache.stats.bytes,
    details,
  }
}
