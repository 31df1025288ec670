import { randomBytes } from 'node:crypto'
import {
  createTopology,
  type DefaultBucketKind,
  type NewCluster,
  type NewNode,
} from '../coordination/create-topology.js'
import type { FoundingPlan } from '../node/node-info.js'
import { lowestProtocol } from '../port/protocol.js'
import { type ClientAddresses, firstSettings, type Topology } from '../port/topology.js'

/** An empty node that waits for `foundTogether` to give it its first topology. */
export interface Founder {
  readonly self: NewNode
  readonly clientAddresses: ClientAddresses | undefined
  /** Name of the etcd that stores the topology (see `Topology.etcd`). */
  readonly etcd: string | undefined
  /**
   * The replication factor.
   *
   * @default 3
   */
  readonly replicas?: number | undefined
  readonly defaultBucket?: DefaultBucketKind | undefined
  begin(clusterId: string, topology: Topology): Promise<void>
}

/**
 * Bootstraps a cluster from nodes in this process, numbering the members in the given order. All get the same first
 * topology, so no node joins and no partition moves.
 *
 * @throws RangeError if the nodes differ in their etcd, replication factor or default bucket.
 */
export async function foundTogether(founders: readonly Founder[], partitions: number): Promise<void> {
  const { etcd, defaultBucket = 'strong' } = founders[0]!
  if (founders.some((each) => each.etcd !== etcd))
    throw new RangeError(
      'the nodes have different --etcd settings: all nodes of a cluster must use the same etcd, or none',
    )
  const settings = firstSettings(founders[0]!.replicas)
  if (founders.some((each) => firstSettings(each.replicas).replicas !== settings.replicas))
    throw new RangeError('all nodes that bootstrap a cluster must have the same replication factor')
  if (founders.some((each) => (each.defaultBucket ?? 'strong') !== defaultBucket))
    throw new RangeError('all nodes that bootstrap a cluster must have the same default bucket')
  const first = firstTopology({ nodes: founders.map(({ self }) => self), partitions, etcd, settings, defaultBucket })
  const members = founders.map(({ clientAddresses }, i) => ({
    ...first.members[i]!,
    ...(clientAddresses && { clientAddresses }),
  }))
  const [clusterId, topology] = [randomBytes(8).toString('hex'), { ...first, members }]
  await Promise.all(founders.map(({ begin }) => begin(clusterId, topology)))
}

/**
 * Derives a new cluster's first topology from its bootstrap plan. All bootstrapping nodes have the same plan, and so
 * get the same topology.
 */
export function foundedTopology({ founders, terms }: FoundingPlan): Topology {
  const { partitions, etcd, protocol, replicas, defaultBucket } = terms
  // An earlier release has placed the partitions differently.
  if (protocol < lowestProtocol)
    throw new RangeError(
      'an earlier release has begun to bootstrap a cluster with this node, which has no records yet: ' +
        'start it with an empty data directory',
    )
  return firstTopology({
    nodes: founders,
    partitions,
    etcd,
    protocol,
    settings: firstSettings(replicas),
    defaultBucket,
  })
}

function firstTopology(cluster: NewCluster): Topology {
  const first = createTopology({ ...cluster, strong: true })
  // Mark each partition's first configuration (leader and replicas) as already committed (`settled`). A new cluster has
  // no earlier replicas from which a leader would have to recover entries.
  return { ...first, rows: first.rows.map(([partitionConfig]) => [{ ...partitionConfig!, settled: true }]) }
}
