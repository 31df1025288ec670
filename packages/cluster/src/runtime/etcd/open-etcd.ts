import { lazyImport } from '@caskade/engine/internal'
import { registerMismatchMessage } from '../../coordination/etcd-key.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import type { EtcdClient, EtcdOptions } from './etcd-client.js'

const loadTopologyExchange = lazyImport(() => import('../../coordination/topology-exchange.js'))
const loadEtcdClient = lazyImport(() => import('./etcd-client.js'))

/**
 * Creates the etcd client of a starting node, or returns `undefined` if the node uses no etcd. A member starts even
 * while etcd is down. Any other node must first contact etcd to learn its name.
 *
 * @throws RangeError if that contact fails, or if only one of the node and its stored topology uses etcd.
 */
export async function openEtcd(
  options: EtcdOptions | undefined,
  state: ReplicaStore | undefined,
): Promise<EtcdClient | undefined> {
  const topology = state && (await loadTopologyExchange()).storedTopology(state)
  if (topology !== undefined && (topology.etcd === undefined) !== (options === undefined))
    throw new RangeError(registerMismatchMessage(topology.etcd, undefined))
  if (options === undefined) return undefined
  const { EtcdClient } = await loadEtcdClient()
  const client = new EtcdClient(options)
  client.name = topology?.etcd
  try {
    if (topology === undefined) await client.read('0')
  } catch (error) {
    throw new RangeError(`etcd cannot be used (${(error as Error).message}): check the settings that begin with --etcd`)
  }
  return client
}
