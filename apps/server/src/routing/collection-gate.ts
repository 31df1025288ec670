import { protocolOf } from '@caskade/cluster'
import { gates } from '@caskade/cluster/internal'
import { RequestError } from '../keyspace/request-error.js'
import { becomingMember } from './partition-error.js'
import type { Router } from './router.js'

/**
 * Call it before a collection is created. Earlier releases would take a head for a value, and rename it without its pages. So
 * they must no longer open the store, or be part of the cluster.
 */
export function admitCollections({ store, partitions }: Pick<Router, 'store' | 'partitions'>): void {
  if (partitions?.areShared === true) {
    const { topology } = partitions.node
    if (topology === undefined) throw becomingMember()
    if (protocolOf(topology) < gates.collections.protocol)
      throw new RequestError(
        'CASKADE_UPGRADE_NEEDED',
        `hashes, lists, sets, sorted sets and streams need protocol ${gates.collections.protocol}: run all nodes with this release, then run ` +
          '"caskade upgrade finish"',
      )
  }
  if (store.isFormatRaised === false) store.raiseFormatSync!()
}
