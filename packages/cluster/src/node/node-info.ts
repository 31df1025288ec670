import type { NewNode } from '../coordination/create-topology.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { keepsMajority } from '../port/partition-config.js'
import type { MemberState, Topology } from '../port/topology.js'

/**
 * The self-description that nodes with the same secret exchange for discovery, even across clusters. See
 * docs/internals/cluster/topology.md#cluster-bootstrap.
 */
export type NodeInfo = NewNodeInfo | MemberNodeInfo | { readonly state: 'joining' | 'stranger' }

/** Describes an empty node that is looking for its cluster. */
export interface NewNodeInfo {
  readonly state: 'new'
  readonly self: NewNode
  readonly terms: FoundingSettings
  /** The plan with which the node has promised to bootstrap a cluster. The node has stored this plan on its disk. */
  readonly promise?: FoundingPlan | undefined
}

/** The settings on which all nodes that bootstrap a cluster together must agree. */
export interface FoundingSettings {
  /** The addresses of `--join`, sorted and without duplicates. */
  readonly join: readonly string[]
  readonly partitions: number
  readonly protocol: number
  /** Name of the etcd that stores the topology, if any. See `Topology.etcd`. */
  readonly etcd?: string | undefined
  /** The replication factor. Absent if it is the default, because older releases compare these settings as JSON. */
  readonly replicas?: number | undefined
  /** Absent if the default bucket is strong, for the same reason. */
  readonly defaultBucket?: 'multi-master' | undefined
}

/** A cluster bootstrap plan: everything from which the first topology is derived. */
export interface FoundingPlan {
  /**
   * Ballot number of the plan. A node that has agreed to one plan agrees to a different one only if that has a higher
   * ballot.
   */
  readonly ballot: number
  /** The first nodes of the cluster, in ascending order of id. */
  readonly founders: readonly NewNode[]
  readonly terms: FoundingSettings
}

/** Describes a node that others can join: a cluster member or a standalone node. */
export interface MemberNodeInfo {
  readonly state: 'member'
  readonly clusterId: string
  /** The address at which other nodes reach the node. */
  readonly address: string
  /** Epoch of the node's topology, or 0 if the node is standalone. */
  readonly epoch: number
  /**
   * Number of partitions in the cluster, or absent if unknown. A node configured with a different number cannot join.
   */
  readonly partitions?: number
  /** The cluster's members, excluding removed ones. */
  readonly members: readonly MemberSummary[]
  /** Whether the node is active in its cluster and considers a majority of the voters alive. */
  readonly hasMajority: boolean
  /** Whether every partition has a leader. Only in replies to nodes outside the cluster. */
  readonly hasLeaders?: boolean
  /** A rough estimate of the bytes on disk that one more member would receive. Only in such replies. */
  readonly newMemberBytes?: number
  /** The cluster's bootstrap plan, if the node is one of those that bootstrapped it. */
  readonly founding?: FoundingPlan | undefined
  /**
   * Set while a node without peers checks whether it has records that are too large to replicate. Joining nodes wait
   * meanwhile.
   */
  readonly isChecking?: true
  /** Why no node can join: this node has found a record that is too large to replicate. */
  readonly refusal?: string
  /**
   * The number of a dead member that the sending node is looking for. Set only in the node info with which it probes an
   * address for that member.
   */
  readonly misses?: MemberNumber | undefined
}

export interface MemberSummary {
  readonly number: MemberNumber
  readonly id: NodeId
  readonly host: string
  readonly address: string
  readonly state: MemberState
  readonly isDead: boolean
}

/**
 * Returns why a node configured with `own` partitions cannot join a cluster with `clusterPartitions`, or `undefined` if
 * it can.
 */
export const partitionsRefusal = (own: number, clusterPartitions = own): string | undefined =>
  own === clusterPartitions
    ? undefined
    : `the cluster has ${clusterPartitions} partition${clusterPartitions === 1 ? '' : 's'}, and this node is set to ${own}: start it with --partitions ${clusterPartitions}. The number cannot change`

/** The cluster to which a node belongs. `members` is empty for a standalone node. */
export type ClusterAffiliation = Pick<MemberNodeInfo, 'clusterId' | 'members'>

/**
 * Whether this node must stop serving, because `caller`, a node of another cluster, expects one of that cluster's
 * members at this node's address.
 *
 * If this node belongs to a cluster of several nodes, the caller might instead be the leftover of an earlier cluster.
 * This node then stops only if two conditions hold: the caller's cluster has a live majority, and it lists a dead
 * member at every address that this node's cluster uses.
 */
export function isStranger(own: ClusterAffiliation, caller: MemberNodeInfo): boolean {
  if (caller.misses === undefined || caller.clusterId === own.clusterId) return false
  const isMissed = ({ address }: MemberSummary) =>
    caller.members.some((each) => each.isDead && each.address === address)
  return own.members.length <= 1 || (caller.hasMajority && own.members.every(isMissed))
}

/**
 * Whether the cluster that `nodeInfo` describes keeps serving all records without the node `former`. `former` is
 * matched by its cluster id and node id if they are known, and otherwise by its address.
 */
export function canRunWithout(
  nodeInfo: NodeInfo,
  former: { clusterId?: string; id?: NodeId; address: string },
): boolean {
  if (nodeInfo.state !== 'member' || !nodeInfo.hasMajority || nodeInfo.hasLeaders !== true) return false
  if (former.id === undefined)
    return nodeInfo.members.some(({ address, isDead }) => isDead && address === former.address)
  return (
    nodeInfo.clusterId === former.clusterId && nodeInfo.members.every(({ id, isDead }) => isDead || id !== former.id)
  )
}

/**
 * Returns the fields of a node info that come from the topology. `topology` is `undefined` for a standalone node, and
 * `dead` is `undefined` while the node is not active in its cluster yet.
 */
export function membershipInfoOf(
  topology: Topology | undefined,
  dead: readonly MemberNumber[] | undefined,
): Pick<MemberNodeInfo, 'epoch' | 'members' | 'hasMajority'> {
  if (topology === undefined) return { epoch: 0, members: [], hasMajority: true }
  const { epoch, voters } = topology
  const members = topology.members
    .filter(({ state }) => state !== 'removed')
    .map(({ number, id, host, address, state }) => ({
      number,
      id,
      host,
      address,
      state,
      isDead: dead?.includes(number) === true,
    }))
  return { epoch, members, hasMajority: dead !== undefined && keepsMajority(voters, dead) }
}
