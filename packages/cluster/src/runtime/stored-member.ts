import { join } from 'node:path'
import { type EncryptionOptions, openStore, type Store } from '@caskade/engine'
import { lazyImport } from '@caskade/engine/internal'
import { storedIdentity } from '../node/identity-store.js'
import type { MemberNumber } from '../port/identity.js'
import type { Topology } from '../port/topology.js'
import { metaOf } from '../store/engine-replica-store.js'

const loadTopologyExchange = lazyImport(() => import('../coordination/topology-exchange.js'))

interface StoredMember {
  readonly member: MemberNumber
  readonly topology: Topology
}

/**
 * Reads the member number and topology from the `directory` of a stopped node, without changing any file. Returns
 * `undefined` if the node had not become a member.
 */
export async function readStoredMember(
  directory: string,
  encryption?: EncryptionOptions,
): Promise<StoredMember | undefined> {
  await using engine = await openStore(join(directory, 'node'), { readOnly: true, encryption })
  return await memberIn(engine)
}

async function memberIn(engine: Store): Promise<StoredMember | undefined> {
  const state = metaOf(engine)
  const member = storedIdentity(state)?.member
  const topology = (await loadTopologyExchange()).storedTopology(state)
  return member && topology ? { member, topology } : undefined
}

/**
 * Returns the epoch of the topology in a member's state store, if the member then has every partition, and the cluster
 * has no multi-master bucket.
 */
export async function wholeEpochIn(engine: Store): Promise<number | undefined> {
  const stored = await memberIn(engine)
  if (stored === undefined) return undefined
  const { rows, partitions, prefixes = [], epoch } = stored.topology
  const held = rows.filter((configs) => configs.every(({ owners }) => owners.includes(stored.member)))
  return held.length === partitions && prefixes.every(({ multiMaster }) => multiMaster === '') ? epoch : undefined
}
