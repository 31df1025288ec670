import { registerMismatchMessage } from '../../coordination/etcd-key.js'
import type { ReplicaStore } from '../../store/replica-store.js'
import type { EtcdClient, EtcdOptions } from './etcd-client.js'

/**
 * The client of a node that starts, if it uses etcd. A member starts also while etcd is away. Any other node must learn
 * the name of its etcd first. @throws RangeError if that fails, or if the node's cluster has the other kind of register
 */
export async function openEtcd(
  options: EtcdOptions | undefined,
  state: ReplicaStore | undefined,
): Promise<EtcdClient | undefined> {
  const topology = state && (await import('../../coordination/topology-exchange.js')).storedTopology(state)
  if (topology !== undefined && (topology.etcd === undefined) !== (options === undefined))
    throw new RangeError(registerMismatchMessage(topology.etcd, undefined))
  if (options === undefined) return undefined
  const { EtcdClient } = await import('./etcd-client.js')
  const client = new EtcdClient(options)
  client.name = topology?.etcd
  try {
    if (topology === undefined) await client.read('0')
  } catch (error) {
    throw new RangeError(`etcd cannot be used (${(error as Error).message}): check the settings that begin with --etcd`)
  }
  return client
}
