import type { Catalog } from '@caskade/engine'
import { claimPartitions } from '../placement/claim-policy.js'
import { firstPlacement } from '../placement/copyset-policy.js'
import type { NodeId } from '../port/identity.js'
import { gates, highestProtocol, implicitProtocol } from '../port/protocol.js'
import { type Bucket, defaultSettings, type Member, type Settings, type Topology } from '../port/topology.js'
import { legacyFirstVoters } from './legacy-voters.js'
import { initialConfigs } from './partition-config-changes.js'
import { desiredReplicas, pairOf } from './two-nodes.js'
import { chooseVoters } from './voter-policy.js'

/** What a node says about itself when it asks to join. */
export interface NewNode {
  readonly id: NodeId
  readonly host: string
  readonly zone: string
  readonly address: string
}

export interface NewCluster {
  /** The first members, with the numbers 1, 2, … Their `life` is `firstLife`. */
  readonly nodes: readonly NewNode[]
  readonly partitions: number
  readonly buckets?: readonly Bucket[]
  readonly settings?: Settings
  /** The partitions are strong ones too: each has a leader. */
  readonly strong?: boolean
  /** See `Topology.etcd`. */
  readonly etcd?: string | undefined
  /** Default: the highest protocol of this program. */
  readonly protocol?: number | undefined
  /** Of the store whose records the cluster begins with. */
  readonly catalog?: Catalog | undefined
}

export const firstLife = '0'.repeat(16)

/**
 * The topology of epoch 1. The same arguments give the same value, so that each of the first nodes can make it by
 * itself.
 */
export function createTopology({
  nodes,
  partitions,
  buckets = [],
  settings = defaultSettings,
  strong = false,
  etcd,
  protocol = highestProtocol,
  catalog,
}: NewCluster): Topology {
  const members = nodes.map(
    ({ id, host, zone, address }, index): Member => ({
      number: index + 1,
      id,
      incarnation: 1,
      life: firstLife,
      host,
      zone,
      address,
      state: 'up',
    }),
  )
  const placement =
    protocol >= gates.copysets.protocol ? firstPlacement(members, partitions, settings.replicas) : undefined
  const claim = placement?.target ?? claimPartitions(members, partitions, settings.replicas)
  const voters =
    protocol >= gates.fewerVoters.protocol
      ? chooseVoters(members, [], { protocol, settings })
      : legacyFirstVoters(members)
  const topology: Topology = {
    epoch: 1,
    ...(protocol !== implicitProtocol && { protocol }),
    members,
    nextMember: members.length + 1,
    partitions,
    claim,
    target: claim,
    ...(placement && { circle: placement.circle }),
    moves: [],
    changedAt: new Array<number>(partitions).fill(1),
    rows: strong ? initialConfigs(claim, placement?.circle) : [],
    buckets,
    settings,
    ...(catalog && { catalog: { revision: 1, value: catalog } }),
    voters,
    previousVoters: voters,
    recentChanges: [],
    ...(etcd !== undefined && { etcd }),
  }
  return pairOf(topology) === undefined ? topology : { ...topology, rows: initialConfigs(desiredReplicas(topology)) }
}
