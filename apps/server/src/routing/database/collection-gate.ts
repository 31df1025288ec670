import { gates } from '@caskade/cluster/internal'
import { requireGate } from '../member/protocol-gate.js'
import type { Router } from '../router.js'

/**
 * Must be called before a collection is created. Older releases would mistake a collection's root record for a plain
 * value, and rename it without its B-tree pages. So this function requires that the cluster has finished its upgrade,
 * and raises the store's format version to lock those releases out.
 */
export function admitCollections({ store, partitions }: Pick<Router, 'store' | 'partitions'>): void {
  if (partitions?.isClustered === true)
    requireGate(partitions, gates.collections, 'hashes, lists, sets, sorted sets and streams')
  if (store.isFormatRaised === false) store.raiseFormatSync!()
}
