import type { Store } from '@caskade/engine'
import { bytesOf, indexPrefix } from '@caskade/engine/internal'
import { scopeOf } from '../multi-master/replication/index-entry-format.js'
import { keyEntryPrefix } from '../multi-master/replication/key-index-format.js'
import { bucketHolders, type DiskSpace, headroomFor } from '../placement/space-policy.js'
import { storesOfIndex } from '../port/bucket-prefixes.js'
import type { MemberNumber } from '../port/identity.js'
import { isPlaced, type Topology } from '../port/topology.js'
import { partitionCountsOf } from '../rebalance/disk-space.js'
import type { SpaceReport } from '../rebalance/space-plan.js'
import { entriesPartition } from '../store/replica-store.js'
import { tableBytesOf } from './combined-stats.js'
import { diskUseOf } from './disk-use.js'

/* Measures a node's disk and stores for the rules of placement/space-policy.ts. */

/** A report measures at most about this many key ranges of buckets, so that it does not block clients. */
const rangesMax = 4096

/** Returns the space of the disk on which the stores are, or `undefined` if the file system reports no size. */
export function diskSpaceOf(stores: readonly Store[]): DiskSpace | undefined {
  const { device, totalBytes, usedBytes, dataBytes } = diskUseOf(stores[0]!.directory, stores)
  const marginBytes = Math.max(...stores.map((store) => store.marginBytes ?? 0))
  const space = { device, freeBytes: totalBytes - usedBytes, headroomBytes: headroomFor(marginBytes, dataBytes) }
  return totalBytes === 0 ? undefined : space
}

/** Returns the average bytes of the member's partitions in each bucket, with their index entries. The memtables of `state` should be sorted. */
export function bucketBytesOf(
  topology: Topology,
  self: MemberNumber,
  state: Store,
): NonNullable<SpaceReport['bucketBytes']> {
  const { buckets, claim } = topology
  const averages: Record<number, number> = {}
  for (const bucket of buckets) {
    const held = [...claim.keys()].filter((partition) => bucketHolders(topology, bucket, partition).includes(self))
    const stride = Math.ceil((held.length * buckets.length) / rangesMax)
    const sampled = held.filter((_, i) => i % stride === 0)
    // See `EngineReplicaStore` and `storedKey` for the beginning of a key.
    const sizes = sampled.map((partition) =>
      state.approximateSize({ prefix: Uint8Array.of(partition >>> 8, partition, bucket.number >>> 8, bucket.number) }),
    )
    if (sizes.length === 0) continue
    const bytesUnder = (prefix: string): number =>
      state.approximateSize({ prefix: Uint8Array.of(entriesPartition >>> 8, entriesPartition, ...bytesOf(prefix)) })
    let entryBytes = bytesUnder(keyEntryPrefix(bucket.number)) + bytesUnder(scopeOf(bucket.number))
    for (const { prefix, number } of topology.catalog?.value.indexes ?? []) {
      const stores = storesOfIndex(topology, prefix)
      if (buckets.find(({ name }) => stores.includes(name)) === bucket) entryBytes += bytesUnder(indexPrefix(number))
    }
    averages[bucket.number] = sizes.reduce((a, b) => a + b) / sizes.length + entryBytes / held.length
  }
  return averages
}

/**
 * Roughly estimates the bytes that one more member would receive, from this node's tables alone. `topology` is
 * `undefined` for a standalone node.
 */
export function newMemberBytesOf(
  topology: Topology | undefined,
  self: MemberNumber,
  replicas: number,
  stores: readonly Store[],
): number {
  const members = (topology?.members.filter(isPlaced).length ?? 1) + 1
  const heldShare = topology === undefined ? 1 : (partitionCountsOf(topology).get(self) ?? 0) / topology.partitions
  const bytes = stores.reduce((sum, store) => sum + tableBytesOf(store.stats()), 0)
  return heldShare === 0 ? 0 : Math.round(bytes * Math.min(1, replicas / members / heldShare))
}
