import type { ClusterOverview } from '@caskade/cluster'
import type { Partitions } from '../routing/partitions.js'

/** `cluster`: can this node answer for all keys? `node`: does it serve as well as the other nodes can? */
export type ReadinessScope = 'cluster' | 'node'

export interface ReadinessInputs {
  phase: 'starting' | 'running' | 'draining'
  writesRefused: string | undefined
  loopDelayP99Ms: number
  /** Why the node serves no client: it runs at the address of a member without being that member. */
  stranger: string | undefined
  /** Absent: the node is alone. */
  member: MemberStatus | undefined
}

interface Overview extends Pick<ClusterOverview, 'self' | 'partitions' | 'withoutLeader'> {
  members: readonly Pick<ClusterOverview['members'][number], 'number' | 'state' | 'deadForMs' | 'leads' | 'holds'>[]
}

export interface MemberStatus {
  /** Absent: the node has not joined yet. */
  overview: Overview | undefined
  /** The members that appoint leaders. Empty with etcd. */
  voters: readonly number[]
  partitionsBehind: number
  /** Those of `partitionsBehind` that have a leader to catch up with. */
  partitionsCatchingUp: number
  /** It has not caught up since it started or last led nothing. Other lag can hit all nodes at once, under overload. */
  isReturning: boolean
  unfitReasons: readonly string[]
}

/** With a longer delay a load balancer should use other nodes. */
const loopDelayReadyMaxMs = 500

/** Returns a function that reads the facts of a member, and remembers between calls whether it has caught up. */
export function watchMember(
  partitions: Pick<Partitions, 'isClustered' | 'node'> | undefined,
): () => MemberStatus | undefined {
  let isReturning = true
  return () => {
    if (partitions?.isClustered !== true) return undefined
    const { overview, topology, strong, unfitReasons } = partitions.node
    const { partitionsBehind = 0, partitionsCatchingUp = 0 } = strong ?? {}
    const voters = topology === undefined || topology.etcd !== undefined ? [] : topology.voters
    isReturning = !selfEntry(overview)?.leads || (isReturning && partitionsBehind > 0)
    return { overview, voters, partitionsBehind, partitionsCatchingUp, isReturning, unfitReasons }
  }
}

/**
 * Why a load balancer should not send requests to the node; empty if it should. The scope `node` leaves out what all nodes
 * can have at once, because Kubernetes has no fallback for a Service without a ready pod.
 */
export function notReadyReasons(inputs: ReadinessInputs, scope: ReadinessScope): string[] {
  const { phase, stranger, member, loopDelayP99Ms } = inputs
  const reasons: string[] = []
  if (phase !== 'running') reasons.push(`the node is ${phase}`)
  // A full or unfit node keeps its partitions only if no other replica is better off.
  if (scope === 'cluster' || selfEntry(member?.overview)?.leads === 0) reasons.push(...faults(inputs))
  if (stranger !== undefined) reasons.push(stranger)
  else if (member !== undefined) reasons.push(...memberReasons(member, scope))
  if (scope === 'cluster' && loopDelayP99Ms > loopDelayReadyMaxMs)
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
  if (scope === 'node' && isCutOff(overview, voters)) reasons.push('the node is cut off from the majority')
  const behind = scope === 'node' ? member.partitionsCatchingUp : member.partitionsBehind
  if (behind > 0 && (scope === 'cluster' || member.isReturning))
    reasons.push(`the node is catching up in ${behind} of ${partitions} partitions`)
  return reasons
}

/** A node cannot tell dead members from unreachable ones. It is cut off if those it misses could serve more than it does. */
function isCutOff({ members, withoutLeader, partitions }: Overview, voters: readonly number[]): boolean {
  if (withoutLeader === 0) return false
  const reachable = members.filter(({ deadForMs }) => deadForMs === undefined)
  if (2 * reachable.filter(({ number }) => voters.includes(number)).length > voters.length) return false
  const unreachable = members.filter(({ deadForMs, holds }) => deadForMs !== undefined && holds > 0)
  return unreachable.length === reachable.length ? withoutLeader === partitions : unreachable.length > reachable.length
}
