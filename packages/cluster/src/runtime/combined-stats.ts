import type { StoreStats } from '@caskade/engine'

/**
 * Merges the stats of a member's two stores: `records` for strong partitions, and `state` for node metadata and
 * multi-master buckets. The sequence number and key count come from `records` alone, because `state` also counts
 * tombstones, hints and metadata. Without multi-master buckets, `state` gets no client values, so its `writesRefused`
 * is ignored.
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

export const tableBytesOf = ({ details }: StoreStats): number =>
  Object.entries(details).reduce((sum, [name, bytes]) => (/^lsm\.level\d+\.bytes$/.test(name) ? sum + bytes : sum), 0)
