import type { Catalog } from '@caskade/engine'
import { hasLastingStore, indexesSpanStores } from '../port/bucket-prefixes.js'
import type { Topology } from '../port/topology.js'
import { ChangeRefusal } from './change-outcome.js'
import { topologyLimits } from './topology-limits.js'

export interface SetCatalog {
  readonly type: 'setCatalog'
  /**
   * The revision of the catalog (cluster-wide metadata such as index definitions) that this change replaces, or 0 if
   * there is no catalog yet.
   */
  readonly revision: number
  readonly value: Catalog
}

export function setCatalog(topology: Topology, { revision, value }: SetCatalog): Topology {
  if (revision !== (topology.catalog?.revision ?? 0))
    throw new ChangeRefusal(
      'CASKADE_MOVE_CONFLICT',
      'another client changed the database settings at the same time: try again',
    )
  // The proposer has checked the index's prefix, but against an earlier topology.
  const known = new Set(topology.catalog?.value.indexes?.map(({ number }) => number))
  const added = value.indexes?.filter(({ number }) => !known.has(number)) ?? []
  if (!indexesSpanStores(topology) && added.some(({ prefix }) => !hasLastingStore(topology, prefix)))
    throw new ChangeRefusal('CASKADE_BAD_REQUEST', 'a bucket with keys of the index has just changed: try again')
  const bytes = Buffer.byteLength(JSON.stringify(value))
  if (bytes > topologyLimits.catalogBytes)
    throw new ChangeRefusal(
      'CASKADE_TOO_MANY',
      `the database settings (indexes, history and users) must fit in ${topologyLimits.catalogBytes} bytes, ` +
        `got ${bytes}`,
    )
  return { ...topology, catalog: { revision: revision + 1, value } }
}
