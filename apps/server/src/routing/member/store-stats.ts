import type { Store, StoreStats } from '@caskade/engine'
import type { Partitions } from '../strong/partitions.js'

/** The statistics of a node's store. For a member of a cluster, they include the store of the multi-master buckets. */
export const storeStats = (store: Pick<Store, 'stats'>, partitions: Partitions | undefined): StoreStats =>
  partitions?.node.files?.stats() ?? store.stats()
