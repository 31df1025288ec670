import { randomBytes } from 'node:crypto'
import { createTopology, type NewCluster, type NewNode } from '../coordination/create-topology.js'
import type { FoundingPlan } from '../node/node-info.js'
import { type ClientAddresses, firstSettings, type Topology } from '../port/topology.js'

/** A node without data that waits for its first topology. */
export interface Founder {
  readonly self: NewNode
  readonly clientAddresses: ClientAddresses | undefined
  /** See `Topology.etcd`. */
  readonly etcd: string | undefined
  /** The replication factor. Absent: the default. */
  readonly replicas?: number | undefined
  begin(clusterId: string, topology: Topology): Promise<void>
}

/**
 * Makes a cluster of nodes in this process, with member numbers in their order. All get the same first topology, so
 * nobody joins and no partition moves.
 */
export async function foundTogether(founders: readonly Founder[], partitions: number): Promise<void> {
  const { etcd } = founders[0]!
  if (founders.some((each) => each.etcd !== etcd))
    throw new RangeError('all nodes of a cluster use the same etcd, or none')
  const settings = firstSettings(founders[0]!.replicas)
  if (founders.some((each) => firstSettings(each.replicas).replicas !== settings.replicas))
    throw new RangeError('all nodes that found a cluster need the same replication factor')
  const first = firstTopology({ nodes: founders.map(({ self }) => self), partitions, etcd, settings })
  const members = founders.map(({ clientAddresses }, i) => ({
    ...first.members[i]!,
    ...(clientAddresses && { clientAddresses }),
  }))
  const [clusterId, topology] = [randomBytes(8).toString('hex'), { ...first, members }]
  await Promise.all(founders.map(({ begin }) => begin(clusterId, topology)))
}

/** The topology with which each node of `founding` begins. */
export function foundedTopology({ founders, terms: { partitions, etcd, protocol, replicas } }: FoundingPlan): Topology {
  return firstTopology({ nodes: founders, partitions, etcd, protocol, settings: firstSettings(replicas) })
}

function firstTopology(cluster: NewCluster): Topology {
  const first = createTopology({ ...cluster, strong: true })
  // There are no earlier owners whom a leader would have to ask.
  return { ...first, rows: first.rows.map(([partitionConfig]) => [{ ...partitionConfig!, settled: true }]) }
}
