import type { Store } from '@caskade/engine'
import type { LocalMember } from '../member/local-member.js'
import { requireTopology } from '../member/protocol-gate.js'

interface CollectionGateDeps {
  readonly store: Store
  readonly localMember: LocalMember | undefined
}

/**
 * Must be called before a collection is created. Releases before 0.1.0 would mistake its root record for a plain
 * value, so this raises the store's format version to lock them out.
 */
export function admitCollections({ store, localMember }: CollectionGateDeps): void {
  if (localMember?.isClustered === true) requireTopology(localMember)
  if (store.isFormatRaised === false) store.raiseFormatSync!()
}
