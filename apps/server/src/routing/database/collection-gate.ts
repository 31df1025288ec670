import { gates } from '@caskade/cluster/internal'
import type { Store } from '@caskade/engine'
import type { LocalMember } from '../member/local-member.js'
import { requireGate } from '../member/protocol-gate.js'

interface CollectionGateDeps {
  readonly store: Store
  readonly localMember: LocalMember | undefined
}

/**
 * Must be called before a collection is created. Older releases would mistake a collection's root record for a plain
 * value, and rename it without its B-tree pages. So this function requires that the cluster has finished its upgrade,
 * and raises the store's format version to lock those releases out.
 */
export function admitCollections({ store, localMember }: CollectionGateDeps): void {
  if (localMember?.isClustered === true)
    requireGate(localMember, gates.collections, 'hashes, lists, sets, sorted sets and streams')
  if (store.isFormatRaised === false) store.raiseFormatSync!()
}
