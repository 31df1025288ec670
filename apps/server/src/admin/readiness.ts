import type { ClusterOverview } from '@caskade/cluster'
import type { LocalMember } from '../routing/member/local-member.js'
import { lacksQuorum } from './bucket-status.js'

/**
 * The scope of a readiness check. `cluster` checks that this node can serve all keys. `node` ignores cluster-wide
 * problems, and fails only if another node could serve clients better.
 */
export type ReadinessScope = 'cluster' | 'node'

export interface ReadinessInputs {
  phase: 'starting' | 'running' | 'draining'
  writesRefused: string | undefined
  loopDelayP99Ms: number
  /**
   * The message with which the node refuses clients, because it runs at a cluster member's address without being that
   * member. Otherwise `undefined`.
   */
  stranger: string | undefined
  /** Why the node refuses data commands, as during a restore. */
  closure?: string | undefined
  /** Membership status, or `undefined` on a standalone node. */
  member: MemberStatus | undefined
}

interface Overview extends Pick<ClusterOverview, 'self' | 'partitions' | 'withoutLeader'> {
  buckets?: readonly { name: string; unreadable: number; unwritable: number }[]
  members: readonly Pick<ClusterOverview['members'][number], 'number' | 'state' | 'deadForMs' | 'leads' | 'holds'>[]
}

export interface MemberStatus {
  /** `undefined` if the node has not joined its cluster yet. */
  overview: Overview | undefined
  /** The members that vote on topology changes, such as new leaders. Empty if the topology is in etcd. */
  voters: readonly number[]
  partitionsBehind: number
  /** How many of this node's lagging partitions (`partitionsBehind`) have a leader from which it can catch up. */
  partitionsCatchingUp: number
  /**
   * Whether the node is still catching up after its start, or after a period in which it led no partition. The per-node
   * readiness check (scope `node`) fails on replication lag only while this is true. At other times, lag can come from
   * overload, which could make all nodes unready simultaneously.
   */
  isReturning: boolean
  unfitReasons: readonly string[]
}

/** Event loop delay above which the node reports not ready, so that a load balancer uses other nodes. */
const loopDelayReadyMaxMs = 500

/** Returns a function that reads the member's status, and remembers between calls whether the member has caught up. */
export function watchMember(
  localMember: Pick<LocalMember, 'isClustered' | 'node'> | undefined,
): () => MemberStatus | undefined {
  let isReturning = true
  return () => {
    if (localMember?.isClustered !== true) return undefined
    const { overview, topology, strong, unfitReasons } = localMember.node
    const { partitionsBehind = 0, partitionsCatchingUp = 0 } = strong ?? {}
    const voters = topology === undefined || topology.etcd !== undefined ? [] : topology.voters
    isReturning = !selfEntry(overview)?.leads || (isReturning && partitionsBehind > 0)
    return { overview, voters, partitionsBehind, partitionsCatchingUp, isReturning, unfitReasons }
  }
}

/**
 * Returns the reasons why a load balancer should not send requests to this node, or an empty list if the node is ready.
 * The `node` scope omits conditions that can affect all nodes simultaneously, because Kubernetes has no fallback for a
 * Service without a ready pod.
 */
export function notReadyReasons(inputs: ReadinessInputs, scope: ReadinessScope): string[] {
  const { phase, stranger, closure, member, loopDelayP99Ms } = inputs
  const reasons: string[] = []
  // deploy/haproxy.cfg matches the text of this reason, and that of the last one if it is the only one.
  if (phase !== 'running') reasons.push(`the node is ${phase}`)
  // The per-node check (scope `node`) ignores refused writes and failed health checks while this node leads a
  // partition. A faulty node stays leader only if no other replica is healthier, so clients would gain nothing
  // elsewhere.
  if (scope === 'cluster' || selfEntry(member?.overview)?.leads === 0) reasons.push(...faults(inputs))
  // All nodes are closed at once, and a restore must still reach them through a Kubernetes Service.
  if (scope === 'cluster' && closure !== undefined) reasons.push(closure)
  if (stranger !== undefined) reasons.push(stranger)
  else if (member !== undefined) reasons.push(...memberReasons(member, scope))
  if (scope === 'cluster' && loopDelayP99Ms > loopDelayReadyMaxMs)
    // Deployed copies of deploy/haproxy.cfg match the start of this reason, and "the node is draining".
    reasons.push(`the event loop is ${Math.round(loopDelayP99Ms)} ms late (limit ${loopDelayReadyMaxMs} ms)`)
  return reasons
}

function selfEntry(overview: Overview | undefined): Overview['members'][number] | undefined {
  return overview?.members.find(({ number }) => number === overview.self)
}

function faults({ writesRefused, member }: ReadinessInputs): string[] {
  const unfit = member?.unfitReasons ?? []
  return [
    ...(writesRefused === undefined ? [] : [`the store refuses writes: ${writesRefused}`]),
    ...(unfit.length === 0 ? [] : [`the node is unfit: ${unfit.join('; ')}`]),
  ]
}

function memberReasons(member: MemberStatus, scope: ReadinessScope): string[] {
  const { overview, voters } = member
  if (overview === undefined) return ['the node has not joined its cluster yet']
  if (selfEntry(overview)?.state === 'leaving') return ['the node is being removed']
  const { withoutLeader, partitions } = overview
  const reasons: string[] = []
  if (scope === 'cluster' && withoutLeader > 0)
    reasons.push(`${withoutLeader} of ${partitions} partitions have no leader`)
  // Whoever gives the default bucket quorums that a minority meets wants that minority to keep its clients.
  const servesDefaultBucket = overview.buckets?.some((bucket) => bucket.name === '' && !lacksQuorum(bucket))
  if (scope === 'node' && !servesDefaultBucket && isCutOff(overview, voters))
    reasons.push('the node is cut off from the majority')
  const behind = scope === 'node' ? member.partitionsCatchingUp : member.partitionsBehind
  if (behind > 0 && (scope === 'cluster' || member.isReturning))
    reasons.push(`the node is catching up in ${behind} of ${partitions} partitions`)
  return reasons
}

/**
 * Whether this node is on the minority side of a possible network partition. Dead and unreachable members look alike,
 * so all of them are assumed to be running on the other side. The node is cut off if that side could serve more than
 * its own.
 */
function isCutOff({ members, withoutLeader, partitions }: Overview, voters: readonly number[]): boolean {
  if (withoutLeader === 0) return false
  const reachable = members.filter(({ deadForMs }) => deadForMs === undefined)
  if (2 * reachable.filter(({ number }) => voters.includes(number)).length > voters.length) return false
  const unreachable = members.filter(({ deadForMs, holds }) => deadForMs !== undefined && holds > 0)
  return unreachable.length === reachable.length ? withoutLeader === partitions : unreachable.length > reachable.length
}
