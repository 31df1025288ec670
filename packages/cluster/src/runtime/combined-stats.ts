import type { StoreStats } from '@caskade/engine'

/**
 * The statistics of a member's two stores as one. Sequence and key count stay those of the strong partitions, because the other
 * store also counts tombstones, hints and metadata. Without buckets that store gets no values, so it refuses none.
 */
export function combinedStats(records: StoreStats, state: StoreStats, hasBuckets: boolean): StoreStats {
  const larger = tableBytesOf(state) > tableBytesOf(records) && hasBuckets ? state : records
  const details = { ...records.details }
  for (const [name, value] of Object.entries(state.details)) {
    const own = details[name] ?? 0
    if (name.startsWith('lsm.amplification.')) details[name] = larger.details[name]!
    else details[name] = name === 'lsm.longestStallMs' ? Math.max(own, value) : own + value
  }
  return {
    ...records,
    diskBytes: records.diskBytes + state.diskBytes,
    memoryBytes: records.memoryBytes + state.memoryBytes,
    readOnlyReason: records.readOnlyReason ?? state.readOnlyReason,
    writesRefused: records.writesRefused ?? (hasBuckets ? state.writesRefused : state.readOnlyReason),
    details,
  }
}

const tableBytesOf = ({ details }: StoreStats): number =>
  Object.entries(details).reduce((sum, [name, bytes]) => (/^lsm\.level\d+\.bytes$/.test(name) ? sum + bytes : sum), 0)
