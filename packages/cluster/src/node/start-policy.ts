import type { NewNode } from '../coordination/create-topology.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import {
  type FoundingPlan,
  type MemberNodeInfo,
  type NewNodeInfo,
  type NodeInfo,
  partitionsRefusal,
} from './node-info.js'

/*
 * Decides what a node with `--join` does until it is a member. `ClusterBootstrap` executes the steps. See
 * docs/internals/cluster/topology.md#cluster-bootstrap.
 *
 * A new node cannot distinguish a cluster that is down from one that never existed. A majority is therefore not enough
 * to bootstrap a cluster: every `--join` address must report a new node. Each node then stores the same bootstrap plan
 * on its disk, and no node starts the cluster before all have done so. Once one node has started it, the others can
 * therefore do the same, even if they were killed and restarted meanwhile.
 */

/**
 * A node that responded at `address`. `entry` is the `--join` entry that was probed: that address itself, or a host
 * name that resolves to it.
 */
export interface ReachedNode {
  readonly entry: string
  readonly address: string
  readonly id: NodeId
  readonly nodeInfo: NodeInfo
}

export type DiscoveryResult = ReachedNode | { readonly entry: string; readonly failure: string }

export interface StartingNode {
  readonly nodeInfo: NewNodeInfo
  /** The cluster that the node had begun to join before a restart, if any. */
  readonly clusterId: string | undefined
  /** Whether the node has listened long enough for the members of an existing cluster to contact it. */
  readonly hasListened: boolean
}

export type StartStep =
  /**
   * Wait and probe again. `reason` must have no addresses before its first colon, because the text up to that colon is
   * shown to untrusted clients.
   */
  | { readonly do: 'wait'; readonly reason: string }
  | { readonly do: 'refuse'; readonly reason: string }
  /**
   * Promise to bootstrap the cluster with this plan. The caller must fsync the plan before showing it to other nodes in
   * its node info.
   */
  | { readonly do: 'promise'; readonly founding: FoundingPlan }
  | { readonly do: 'found'; readonly founding: FoundingPlan }
  | {
      readonly do: 'join'
      readonly clusterId: string
      readonly seeds: readonly ReachedNode[]
      readonly replaces: MemberNumber | undefined
    }

type ReachedNodeWith<Info> = ReachedNode & { readonly nodeInfo: Info }

export const awaitingFoundersReason = 'it is waiting for the other new nodes to bootstrap the cluster'

const wait = (reason: string): StartStep => ({ do: 'wait', reason })
const same = (a: unknown, b: unknown) => JSON.stringify(a) === JSON.stringify(b)
const isReached = (result: DiscoveryResult): result is ReachedNode => 'nodeInfo' in result
const isNew = (result: DiscoveryResult): result is ReachedNodeWith<NewNodeInfo> =>
  isReached(result) && result.nodeInfo.state === 'new'
const isMember = (result: DiscoveryResult): result is ReachedNodeWith<MemberNodeInfo> =>
  isReached(result) && result.nodeInfo.state === 'member'

/**
 * Derives the cluster id from a bootstrap plan, so that all bootstrapping nodes compute the same id. The id is random
 * because the node ids are.
 */
export const clusterIdOf = ({ ballot, founders }: FoundingPlan): string =>
  founders
    .reduce((mixed, { id }) => mixed ^ BigInt(`0x${id}`), BigInt(ballot))
    .toString(16)
    .padStart(16, '0')

/**
 * Returns the next step of a node that is not a member yet. `results` holds the probe results for all `--join` entries,
 * gathered after the previous step. `callers` holds the probe results for members that have recently contacted this
 * node's address.
 */
export function nextStartStep(
  startingNode: StartingNode,
  results: readonly DiscoveryResult[],
  callers: readonly DiscoveryResult[],
): StartStep {
  const { nodeInfo, clusterId } = startingNode
  const members = results
    .filter(isMember)
    .filter((each) => each.nodeInfo.clusterId === (clusterId ?? each.nodeInfo.clusterId))
  if (members.length > 0) return stepForExistingCluster(startingNode, members)
  // A standalone node generates a new cluster id at each start. So this node may join it even if it had begun to join a
  // cluster with a different id (`clusterId`).
  const standalone = results
    .filter(isMember)
    .filter((each) => each.nodeInfo.members.length === 0 && each.nodeInfo.address !== '')
  if (standalone.length > 0) return stepForExistingCluster(startingNode, standalone)
  const missing = results.filter((result) => !isNew(result)).map((result) => `${result.entry} (${problemOf(result)})`)
  const newNodes = results.filter(isNew)
  if (clusterId !== undefined)
    return wait(
      'it is waiting to finish joining its cluster, but these nodes do not answer: ' +
        `${missing.join(', ')}. To join a different cluster, empty the data directory`,
    )
  if (!newNodes.some(({ id }) => id === nodeInfo.self.id))
    return wait(
      'it is waiting for any member of its cluster to answer: ' +
        `${results.map((each) => `${each.entry} (${problemOf(each)})`).join(', ')}`,
    )
  if (missing.length > 0)
    return wait(
      'it is waiting for these addresses of --join to answer, so that it can join or bootstrap a cluster: ' +
        `${missing.join(', ')}`,
    )
  if (callers.some(isMember)) return stepForExistingCluster(startingNode, callers.filter(isMember))
  if (callers.length > 0)
    return wait(
      'it is waiting to join a cluster, because this node has the address of one of its members: ' +
        `${callers[0]!.entry} has contacted it`,
    )
  return stepForFounding(startingNode, newNodes)
}

function problemOf(result: DiscoveryResult): string {
  if (!isReached(result)) return result.failure
  return {
    new: 'is new',
    joining: 'is joining a cluster',
    stranger: 'is not the member that had this address',
    member: 'belongs to another cluster',
  }[result.nodeInfo.state]
}

/**
 * Returns what a starting node does next when existing cluster members have responded. If they belong to different
 * clusters, it chooses the largest. The smaller ones are probably nodes that lost their data and restarted without
 * `--join`.
 */
function stepForExistingCluster(
  { nodeInfo: own, clusterId }: StartingNode,
  members: readonly ReachedNodeWith<MemberNodeInfo>[],
): StartStep {
  const byRank = [...members].sort(
    (a, b) => b.nodeInfo.members.length - a.nodeInfo.members.length || b.nodeInfo.epoch - a.nodeInfo.epoch,
  )
  const seeds = byRank.filter(({ nodeInfo }) => nodeInfo.clusterId === byRank[0]!.nodeInfo.clusterId)
  const { nodeInfo } = seeds.reduce((best, each) => (each.nodeInfo.epoch > best.nodeInfo.epoch ? each : best))
  const mismatch = partitionsRefusal(own.terms.partitions, nodeInfo.partitions)
  if (mismatch !== undefined) return { do: 'refuse', reason: mismatch }
  // The bootstrap plan of the cluster that responded may list this node as an initial member. If so, start from that
  // plan, even if this node has since agreed to a different one. The different plan cannot succeed, because the member
  // that responded will never agree to it.
  const founding = [own.promise, ...seeds.map((each) => each.nodeInfo.founding)].find(
    (each) =>
      each !== undefined &&
      clusterIdOf(each) === nodeInfo.clusterId &&
      each.founders.some(({ id }) => id === own.self.id),
  )
  if (founding !== undefined && clusterId === undefined) return { do: 'found', founding }
  if (nodeInfo.refusal !== undefined)
    return { do: 'refuse', reason: `the node at ${nodeInfo.address} refuses new members: ${nodeInfo.refusal}` }
  if (nodeInfo.isChecking)
    return wait(
      'it is waiting while a standalone node checks that none of its records is too large for a cluster: ' +
        `${nodeInfo.address}`,
    )
  const former = formerMember(own.self, nodeInfo)
  // Replace the member that used to have this node's address (`former`) only once a majority considers it dead. Until
  // then it may just be slow, or may have moved to an address that the cluster does not know yet.
  if (former !== undefined && !nodeInfo.hasMajority)
    return wait(
      `it is waiting to replace node ${former.number}, which needs a majority of the cluster: start the other nodes`,
    )
  if (former?.isDead === false)
    return wait(
      `it is waiting to replace node ${former.number}, which had the same address, until the cluster notices ` +
        'that the old node is down',
    )
  return { do: 'join', clusterId: nodeInfo.clusterId, seeds, replaces: former?.number }
}

/**
 * Returns the member that had this node's address before the data directory was wiped, if any. The host name must match
 * too, because the address may have been reassigned to another machine.
 */
const formerMember = (self: NewNode, { members }: MemberNodeInfo) =>
  members.findLast(
    ({ id, address, host, state }) =>
      id !== self.id && address === self.address && host === self.host && state !== 'leaving',
  )

/**
 * Returns the next step towards bootstrapping a cluster. It applies when all `--join` addresses were answered by empty
 * nodes without a cluster, and this node is one of them.
 */
function stepForFounding(
  { nodeInfo: own, hasListened }: StartingNode,
  newNodes: readonly ReachedNodeWith<NewNodeInfo>[],
): StartStep {
  const { terms } = own
  // Do not bootstrap from a single `--join` address. A node that lists only itself would create a second cluster each
  // time its disk is wiped.
  if (terms.join.length === 1)
    return wait(
      'it is waiting for an existing cluster to answer at the address in --join. ' +
        'To bootstrap a new cluster instead, list all of its initial nodes in --join',
    )
  const other = newNodes.find(({ nodeInfo }) => !same(nodeInfo.terms, terms))
  if (other !== undefined)
    return wait(
      'it is waiting because the new nodes have different settings: they must all have the same --join, ' +
        `--etcd, --partitions, --default-bucket, --replicas and release, but ${other.entry} has ` +
        `${JSON.stringify(other.nodeInfo.terms)}`,
    )
  const infos = [...new Map(newNodes.map(({ id, nodeInfo }) => [id, nodeInfo])).values()]
  const endpoints = new Set(newNodes.map(({ entry, id }) => `${entry} ${id}`))
  if (infos.length !== terms.join.length || endpoints.size !== infos.length)
    return wait(
      `it is waiting, because several addresses of --join lead to the same node: ${[...endpoints].join(', ')}`,
    )
  if (!hasListened)
    return wait(
      "it is waiting briefly before it bootstraps a cluster, in case this node's address still belongs to an " +
        'existing one',
    )
  const founders = infos.map(({ self }) => self).sort((a, b) => (a.id < b.id ? -1 : 1))
  const promises = [own.promise, ...infos.map(({ promise }) => promise)]
  const highest = Math.max(1, ...promises.map((each) => each?.ballot ?? 0))
  const plan = { ballot: highest, founders, terms }
  const founding = promises.some((each) => each?.ballot === highest && !same(each, plan))
    ? { ...plan, ballot: highest + 1 }
    : plan
  if (!same(own.promise, founding)) return { do: 'promise', founding }
  // The node with the lowest id does not start the cluster, but waits until another node has. In a two-node cluster, it
  // is the only voter and could serve alone. Waiting ensures that it serves only after a second node has the cluster on
  // disk.
  const mayBegin = promises.every((each) => same(each, founding)) && founders[0]!.id !== own.self.id
  return mayBegin ? { do: 'found', founding } : wait(awaitingFoundersReason)
}
