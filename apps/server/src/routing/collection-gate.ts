import { gates } from '@caskade/cluster/internal'
import { requireGate } from './protocol-gate.js'
import type { Router } from './router.js'

/**
 * Call it before a collection is created. Earlier releases would take a head for a value, and rename it without its pages. So
 * they must no longer open the store, or be part of the cluster.
 */
export function admitCollections({ store, partitions }: Pick<Router, 'store' | 'partitions'>): void {
  if (partitions?.isClustered === true)
    requireGate(partitions, gates.collections, 'hashes, lists, sets, sorted sets and streams')
  if (store.isFormatRaised === false) store.raiseFormatSync!()
}
