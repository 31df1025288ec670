import type { Store, StoreStats } from '@caskade/engine'
import type { LocalMember } from './local-member.js'

/** The statistics of a node's store. For a member of a cluster, they include the store of the multi-master buckets. */
export const storeStats = (store: Pick<Store, 'stats'>, localMember: LocalMember | undefined): StoreStats =>
  localMember?.node.files?.stats() ?? store.stats()
