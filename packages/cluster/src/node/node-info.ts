import type { NewNode } from '../coordination/create-topology.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import { keepsMajority } from '../port/partition-config.js'
import type { MemberState, Topology } from '../port/topology.js'

/** What a node tells another one that knows the secret, outside of any cluster: docs/cluster/topology.md#founding. */
export type NodeInfo = NewNodeInfo | MemberNodeInfo | { readonly state: 'joining' | 'stranger' }

/** A node without data that looks for its cluster. */
export interface NewNodeInfo {
  readonly state: 'new'
  readonly self: NewNode
  readonly terms: FoundingSettings
  /** Is on its disk. */
  readonly promise?: FoundingPlan | undefined
}

/** All founders must have the same. */
export interface FoundingSettings {
  /** The addresses of `--join`, sorted, each once. */
  readonly join: readonly string[]
  readonly partitions: number
  readonly protocol: number
  /** See `Topology.etcd`. */
  readonly etcd?: string | undefined
  /** The replication factor. Absent if it is the default, because older programs compare the terms as JSON. */
  readonly replicas?: number | undefined
}

/** All that the first topology of a cluster is made from. */
export interface FoundingPlan {
  /** Each promise of a node has a higher one than its promise before. */
  readonly ballot: number
  /** Ascending by id. */
  readonly founders: readonly NewNode[]
  readonly terms: FoundingSettings
}

/** A node that others can join: a member of a cluster, or a node that is alone. */
export interface MemberNodeInfo {
  readonly state: 'member'
  readonly clusterId: string
  /** Where other nodes reach it. */
  readonly address: string
  /** Of its topology. 0: it is alone. */
  readonly epoch: number
  /** Of its cluster. A node with another number cannot join it. Absent: not known. */
  readonly partitions?: number
  /** Without removed ones. */
  readonly members: readonly MemberSummary[]
  /** It takes part in its cluster, and considers a majority of the voters alive. */
  readonly hasMajority: boolean
  /** Each partition has a leader. Absent: not known. */
  readonly hasLeaders?: boolean
  /** If it is one of the founders. */
  readonly founding?: FoundingPlan | undefined
  /** It has no others yet, and looks for records that they could not get. */
  readonly isChecking?: true
  /** It has found one, so no node can join it. */
  readonly refusal?: string
  /** Of a caller: it looks for this member at the called address. */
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

/** Why a node with this setting cannot be in a cluster with that number of partitions. `undefined`: it can. */
export const partitionsRefusal = (own: number, clusterPartitions = own): string | undefined =>
  own === clusterPartitions
    ? undefined
    : `the cluster has ${clusterPartitions} partition${clusterPartitions === 1 ? '' : 's'}, and this node is set to ${own}: start it with --partitions ${clusterPartitions}. The number cannot change`

/** The cluster of a node. One that is alone has no members. */
export type ClusterAffiliation = Pick<MemberNodeInfo, 'clusterId' | 'members'>

/**
 * Whether the called node must stop serving, because another cluster has a member at its address. A cluster of several nodes
 * stops only for one that works, and that misses a member at each of its addresses. Any other caller may as well be left
 * over from an earlier cluster.
 */
export function isStranger(own: ClusterAffiliation, caller: MemberNodeInfo): boolean {
  if (caller.misses === undefined || caller.clusterId === own.clusterId) return false
  const isMissed = ({ address }: MemberSummary) =>
    caller.members.some((each) => each.isDead && each.address === address)
  return own.members.length <= 1 || (caller.hasMajority && own.members.every(isMissed))
}

/** Whether the cluster of this member goes on with all records without the node that `former` describes as far as it can. */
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

/** What a card says of a topology. `dead`: `undefined` while the node takes no part yet. Without a topology it is alone. */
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
