import { join } from 'node:path'
import { type EncryptionOptions, openStore } from '@caskade/engine'
import { lazyImport } from '@caskade/engine/internal'
import { storedIdentity } from '../node/identity-store.js'
import type { MemberNumber } from '../port/identity.js'
import type { Topology } from '../port/topology.js'
import { metaOf } from '../store/engine-replica-store.js'

const loadTopologyExchange = lazyImport(() => import('../coordination/topology-exchange.js'))

/**
 * Reads the member number and topology from the `directory` of a stopped node, without changing any file. Returns
 * `undefined` if the node had not become a member.
 */
export async function readStoredMember(
  directory: string,
  encryption?: EncryptionOptions,
): Promise<{ member: MemberNumber; topology: Topology } | undefined> {
  await using engine = await openStore(join(directory, 'node'), { readOnly: true, encryption })
  const state = metaOf(engine)
  const member = storedIdentity(state)?.member
  const topology = (await loadTopologyExchange()).storedTopology(state)
  return member && topology ? { member, topology } : undefined
}
