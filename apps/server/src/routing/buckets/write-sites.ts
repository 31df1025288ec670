import type { Partitions } from '../strong/partitions.js'

/* Tells client tracking where the writes to a key can be observed. */

/** A standalone node's store, the member number of the key's leader, or `undefined` if no node sees all writes. */
type WriteSite = 'standalone' | number | undefined

/** `key` includes its database prefix, and is decoded as latin1. A key in a multi-master bucket has no such site. */
export function writeSiteOf(partitions: Partitions | undefined, key: string): WriteSite {
  if (partitions?.isClustered !== true) return 'standalone'
  const bytes = Buffer.from(key, 'latin1')
  if (partitions.buckets?.multiMasterOf(bytes) !== undefined) return undefined
  return partitions.node.topology?.rows[partitions.of(bytes, 0, bytes.length)]?.at(-1)?.leader
}

/** Returns a text that changes whenever keys get another kind of site, or none. */
export const writeLayoutOf = (partitions: Partitions | undefined): string =>
  `${partitions?.isClustered} ${partitions?.bucketSettings.storeChangeCount}`
