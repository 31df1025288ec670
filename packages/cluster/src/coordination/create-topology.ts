import type { Catalog } from '@caskade/engine'
import { majority } from '../multi-master/replication/quorum.js'
import { firstPlacement } from '../placement/copyset-policy.js'
import type { NodeId } from '../port/identity.js'
import { highestProtocol } from '../port/protocol.js'
import { type Bucket, defaultSettings, type Member, type Settings, type Topology } from '../port/topology.js'
import { initialConfigs } from './partition-config-changes.js'
import { desiredReplicas, pairOf } from './two-nodes.js'
import { chooseVoters } from './voter-policy.js'

/** The identity, failure domains and address of a node that joins or founds a cluster. */
export interface NewNode {
  readonly id: NodeId
  readonly host: string
  readonly zone: string
  readonly address: string
}

/** How a new cluster replicates the keys of its default bucket. */
export type DefaultBucketKind = 'strong' | 'multi-master'

export interface NewCluster {
  /**
   * The cluster's initial members. They get the member numbers 1, 2, …, and all get the same fixed data directory id
   * (`firstLife`).
   */
  readonly nodes: readonly NewNode[]
  readonly partitions: number
  readonly buckets?: readonly Bucket[]
  readonly settings?: Settings
  /** A multi-master default bucket has the rule `lww`, majority quorums, and the replication factor as its N. */
  readonly defaultBucket?: DefaultBucketKind | undefined
  /** Whether the cluster also has strongly consistent partitions, each with a leader. */
  readonly strong?: boolean
  /** Name of the etcd that stores the topology (see `Topology.etcd`). */
  readonly etcd?: string | undefined
  /** The cluster-wide protocol version. Defaults to the highest that this release supports. */
  readonly protocol?: number | undefined
  /**
   * The metadata (such as index definitions and history settings) of the standalone store whose records the cluster
   * starts with.
   */
  readonly catalog?: Catalog | undefined
}

/** The data directory id (`Member.life`) of all members that bootstrap a cluster. */
export const firstLife = '0'.repeat(16)

function withDefaultBucket(
  buckets: readonly Bucket[],
  { replicas: n }: Settings,
): Pick<Topology, 'buckets' | 'prefixes'> {
  // Like all buckets of prefixes, it is named after the epoch of its creation.
  const [name, number] = ['1', Math.max(0, ...buckets.map((each) => each.number)) + 1]
  return {
    buckets: [...buckets, { name, number, n, r: majority(n), w: majority(n), resolution: { rule: 'lww' } }],
    prefixes: [{ prefix: '', multiMaster: name, ttlMs: 0, state: 'active', since: 1 }],
  }
}

/** Creates the topology of epoch 1. The result is deterministic, so each founding node can compute it independently. */
export function createTopology({
  nodes,
  partitions,
  buckets = [],
  settings = defaultSettings,
  defaultBucket,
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
  const { target: claim, circle } = firstPlacement(members, partitions, settings.replicas)
  const voters = chooseVoters(members, [], { settings })
  const topology: Topology = {
    epoch: 1,
    protocol,
    members,
    nextMember: members.length + 1,
    partitions,
    claim,
    target: claim,
    circle,
    moves: [],
    changedAt: new Array<number>(partitions).fill(1),
    rows: strong ? initialConfigs(claim, circle) : [],
    buckets,
    ...(defaultBucket === 'multi-master' && withDefaultBucket(buckets, settings)),
    settings,
    ...(catalog && { catalog: { revision: 1, value: catalog } }),
    voters,
    previousVoters: voters,
    recentChanges: [],
    ...(etcd !== undefined && { etcd }),
  }
  return pairOf(topology) === undefined ? topology : { ...topology, rows: initialConfigs(desiredReplicas(topology)) }
}
