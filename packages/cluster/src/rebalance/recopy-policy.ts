import { usedReplicas } from '../coordination/bucket-replicas.js'
import type { MarkOut, TakeBack } from '../coordination/recopy-changes.js'
import { fairShares, hostOf } from '../placement/quota-policy.js'
import { type PlacementFailure, targetWithout } from '../placement/replacement-policy.js'
import type { MemberNumber } from '../port/identity.js'
import { isReplicaIn, isReplicaOfAny, keepsMajority, majorityOf } from '../port/partition-config.js'
import { heldBy, heldOnlyBy, isPlaced, type Member, type Topology } from '../port/topology.js'
import { gainsOf, membersWithoutSpace, partitionCountsOf } from './disk-space.js'
import { awaitsOutReplica } from './move-policy.js'
import type { MemberFinding, RecopyReport } from './recopy-format.js'

/*
 * Decides when a dead member is put into the state `out`, which re-replicates its partitions, and when a returned
 * member gets partitions again. All functions are pure. See docs/internals/cluster/placement.md.
 */

/** What a member knows locally, in addition to the topology, when it plans re-replication. */
export interface RecopyView {
  readonly self: MemberNumber
  readonly dead: readonly MemberNumber[]
  /** The recent reports of live members, including this member's own. */
  readonly reports: ReadonlyMap<MemberNumber, RecopyReport>
  readonly wallMs: number
  /** Maximum fraction of a disk that re-replication may fill. See `NodeConfig.recopyDiskShareMax`. */
  readonly diskShareMax: number
}

/** Why re-replication is on hold. docs/reference/membership.md#brakes explains each reason. */
export type HoldReason =
  | 'off'
  | 'only-copy'
  | 'majority'
  | 'many-away'
  | PlacementFailure
  | 'disk'
  | 'no-report'
  | 'lost-majority'
  | 'new-owner-dead'
  | 'bucket'
  | 'damage'

/**
 * The re-replication state of a member that is dead, or whose partitions were reassigned after an outage (state `out`).
 */
export interface RecopyStatus {
  readonly member: MemberNumber
  readonly phase: 'waiting' | 'maintenance' | 'held' | 'copying' | 'copied' | 'returning'
  /**
   * For a dead member, the milliseconds until its partitions are reassigned. For a member that is alive again after
   * that, the milliseconds until it gets partitions back.
   */
  readonly inMs?: number
  /** Why re-replication is on hold, in the phase `held`. */
  readonly brake?: HoldReason
  /** The node that holds up re-replication. Set if `brake` is `disk`, `no-report`, `new-owner-dead` or `damage`. */
  readonly brakeNode?: MemberNumber
  /**
   * Number of the member's partitions that have yet to be copied to their new replicas. Set only once the partitions
   * have been reassigned. `progress` is the fraction done, from 0 to 1.
   */
  readonly partitionsLeft?: number
  readonly progress?: number
}

type Hold = Pick<RecopyStatus, 'brakeNode'> & { readonly brake: HoldReason }

export interface RecopyPlan {
  readonly statuses: readonly RecopyStatus[]
  /** The topology change to propose now, if any. */
  readonly change?: MarkOut | TakeBack
}

const probationMaxMs = 24 * 3600 * 1000

/**
 * Returns how long a member whose partitions were re-replicated must stay alive to get them back. The time grows
 * exponentially with repeated outages, so that a flapping member gets no partitions.
 */
export function probationMs({ outages }: Member, afterMs: number): number {
  if (afterMs === Number.POSITIVE_INFINITY) return 0
  const times = outages?.times ?? 1
  return Math.min(times === 1 ? afterMs / 20 : afterMs * 2 ** (times - 1), probationMaxMs)
}

/**
 * Returns the re-replication state of every member that is dead or already replaced (state `out`), and the topology
 * change that is due.
 */
export function planRecopy(topology: Topology, view: RecopyView): RecopyPlan {
  const isDead = ({ number }: Member) => view.dead.includes(number)
  const out = topology.members.filter(({ state }) => state === 'out')
  const returned = planReturned(
    topology,
    view,
    out.filter((member) => !isDead(member)),
  )
  const copying = out.filter(isDead).map((member) => copyStatus(topology, view, member))
  const missing = topology.members.filter((member) => isPlaced(member) && isDead(member))
  const irreplaceable = missing.filter(({ number }) => heldOnlyBy(topology, number).length > 0)
  const held = irreplaceable.map(({ number }): RecopyStatus => ({ member: number, phase: 'held', brake: 'only-copy' }))
  const replaceable = missing.filter((member) => !irreplaceable.includes(member))
  const { statuses: deadStatuses, full } = planDead(topology, view, replaceable, copying)
  const statuses = [...held, ...deadStatuses, ...returned, ...copying].sort((a, b) => a.member - b.member)
  const due = (those: RecopyStatus[]) => those.filter(({ inMs }) => inMs === 0).map(({ member }) => member)
  if (due(deadStatuses).length > 0)
    return {
      statuses,
      change: { type: 'markOut', members: due(deadStatuses), dead: view.dead, full, atMs: view.wallMs },
    }
  return due(returned).length > 0 ? { statuses, change: { type: 'takeBack', members: due(returned) } } : { statuses }
}

// Planning for dead members whose partitions have not been reassigned yet

interface DeadMemberPlan {
  readonly statuses: RecopyStatus[]
  /**
   * Members that get none of the dead members' partitions, because they have too little disk space. See `MarkOut.full`.
   */
  readonly full: readonly MemberNumber[]
}

/**
 * Plans the re-replication of dead members' partitions. If a node that would receive replicas has too little disk
 * space, it plans again without that node. It picks the plan in which re-replication is blocked for the fewest dead
 * members.
 */
function planDead(
  topology: Topology,
  view: RecopyView,
  members: readonly Member[],
  out: readonly RecopyStatus[],
): DeadMemberPlan {
  const brake = members.length === 0 ? undefined : clusterHoldReason(topology, view, out)
  if (brake !== undefined)
    return { statuses: members.map(({ number }) => ({ member: number, phase: 'held', brake })), full: [] }
  const heldIn = ({ statuses }: DeadMemberPlan) => statuses.filter(({ phase }) => phase === 'held').length
  let best: DeadMemberPlan | undefined
  for (const withoutSpace = new Set<MemberNumber>(); ;) {
    const full = [...withoutSpace]
    const plan = { statuses: planInOrder(topology, view, members, withoutSpace), full }
    if (best === undefined || heldIn(plan) < heldIn(best)) best = plan
    if (withoutSpace.size === full.length) return best
  }
}

/**
 * Plans the re-replication of the dead members' partitions, beginning with the member whose re-replication is due
 * first. Each member is planned as if the earlier members' partitions were already reassigned, so that the disk space
 * check covers them all.
 *
 * Members in `withoutSpace` get no replicas. Members found to have too little space are added to that set, so that the
 * caller can plan again without them.
 */
function planInOrder(
  topology: Topology,
  view: RecopyView,
  members: readonly Member[],
  withoutSpace: Set<MemberNumber>,
): RecopyStatus[] {
  const avoided = [...view.dead, ...withoutSpace]
  const waits = members.map((member) => ({ ...member, wait: agreedWait(topology, view, member.number, 'dead') }))
  const order = (wait: number | HoldReason) => (typeof wait === 'number' ? wait : Number.MAX_VALUE)
  let planned = topology
  return waits
    .sort((a, b) => order(a.wait) - order(b.wait))
    .map(({ number: member, wait, outages }): RecopyStatus => {
      if (typeof wait === 'string') return { member, phase: 'held', brake: wait }
      const target = targetWithout(planned, member, avoided)
      if (typeof target === 'string') return { member, phase: 'held', brake: target }
      const gains = gainsOf({ ...topology, target })
      const full = membersWithoutSpace(topology, view.reports, gains, view.diskShareMax)
      for (const each of full) withoutSpace.add(each)
      if (full.length > 0) return { member, phase: 'held', brake: 'disk', brakeNode: full[0]! }
      // Re-replication is blocked if a node that would receive replicas has not reported its disk usage. Check that
      // only once re-replication is due, because the first reports take a moment to arrive.
      const unreported = gains.keys().find((each) => !view.reports.has(each) && !view.dead.includes(each))
      if (unreported !== undefined && wait === 0)
        return { member, phase: 'held', brake: 'no-report', brakeNode: unreported }
      planned = { ...planned, target }
      const maintenanceMs = (outages?.maintenanceUntilMs ?? 0) - view.wallMs
      return { member, phase: maintenanceMs > 0 ? 'maintenance' : 'waiting', inMs: Math.max(wait, maintenanceMs) }
    })
}

function clusterHoldReason(
  topology: Topology,
  { dead }: RecopyView,
  out: readonly RecopyStatus[],
): HoldReason | undefined {
  if (!keepsMajority(topology.voters, dead)) return 'majority'
  const loads = partitionCountsOf(topology)
  // A dead member may hold nothing but multi-master partitions whose moves to new replicas are blocked. Do not count
  // such a member among the dead machines. Its moves may be waiting for an operator, and must not block re-replication
  // for other dead members.
  for (const { member, phase } of out)
    if (phase === 'held' && !isReplicaOfAny(topology.rows, member)) loads.delete(member)
  const holders = topology.members.filter(({ number }) => loads.has(number))
  const machines = new Set(holders.map(hostOf))
  const living = new Set(holders.filter(({ number }) => !dead.includes(number)).map(hostOf))
  // Suspend re-replication if the dead fraction of machines exceeds what a partition tolerates: one replica of three,
  // or two of five.
  const [toleratedLosses, of] = topology.settings.replicas >= 5 ? [2, 5] : [1, 3]
  return of * (machines.size - living.size) > toleratedLosses * machines.size ? 'many-away' : undefined
}

const valueIn = (report: RecopyReport | undefined, member: MemberNumber, kind: MemberFinding['kind']) =>
  report?.findings.find((each) => each.member === member && each.kind === kind)?.value

/**
 * Returns the milliseconds until a majority of the voters wants to replace the member (`dead`), or to give it
 * partitions again (`back`). A majority is required so that one node's clock, restart or broken link cannot decide
 * this.
 *
 * Until a majority has reported, returns the time left on this node's own timer. If that timer has expired or is not
 * running, returns the reason why re-replication is blocked.
 */
function agreedWait(
  { voters }: Topology,
  view: RecopyView,
  member: MemberNumber,
  kind: 'dead' | 'back',
): number | HoldReason {
  const waits = voters.flatMap((voter) => valueIn(view.reports.get(voter), member, kind) ?? []).sort((a, b) => a - b)
  const own = valueIn(view.reports.get(view.self), member, kind)
  return waits[majorityOf(voters) - 1] ?? (own === undefined ? 'off' : own || 'majority')
}

// Planning for members whose partitions have been reassigned (state `out`)

function planReturned(topology: Topology, view: RecopyView, members: readonly Member[]): RecopyStatus[] {
  if (members.length === 0) return []
  const shares = fairShares(
    [...topology.members.filter(isPlaced), ...members],
    topology.partitions,
    topology.settings.replicas,
  )
  const gains = new Map(members.map(({ number }) => [number, shares.get(number)!]))
  const full = membersWithoutSpace(topology, view.reports, gains, view.diskShareMax)
  return members.map(({ number: member }): RecopyStatus => {
    const wait = agreedWait(topology, view, member, 'back')
    if (typeof wait === 'string') return { member, phase: 'held', brake: 'majority' }
    // A member gets partitions back after an outage only once it reports itself as being back. That report shows that
    // it knows of the reassignment of its partitions, and that it has not restarted meanwhile.
    const own = valueIn(view.reports.get(member), member, 'back')
    if (own === undefined && wait === 0) return { member, phase: 'held', brake: 'no-report', brakeNode: member }
    if (full.includes(member)) return { member, phase: 'held', brake: 'disk', brakeNode: member }
    return { member, phase: 'returning', inMs: Math.max(wait, own ?? 0) }
  })
}

function copyStatus(topology: Topology, view: RecopyView, { number: member, outages }: Member): RecopyStatus {
  const left = heldBy(topology, member)
  if (left.length === 0) return { member, phase: 'copied' }
  const { rows, claim, target } = topology
  const hasLearner = (i: number) => rows.length > 0 && !target[i]!.every((replica) => isReplicaIn(rows[i]!, replica))
  let strongLeft = left.filter(hasLearner).length
  for (const report of view.reports.values()) strongLeft -= (valueIn(report, member, 'copied') ?? 0) / 1000
  const multiMasterLeft = left.filter((partition) => claim[partition]!.includes(member)).length
  const progress = 1 - Math.max(strongLeft, multiMasterLeft) / Math.max(outages!.partitions, left.length)
  const stats = { member, partitionsLeft: left.length, progress }
  if (!keepsMajority(topology.voters, view.dead)) return { ...stats, phase: 'held', brake: 'majority' }
  const holdOf = (partition: number) => copyHold(topology, view, member, partition)
  return left.every(holdOf) ? { ...stats, phase: 'held', ...holdOf(left[0]!) } : { ...stats, phase: 'copying' }
}

function copyHold(
  topology: Topology,
  { dead, reports }: RecopyView,
  member: MemberNumber,
  partition: number,
): Hold | undefined {
  const isAlive = (each: MemberNumber) => !dead.includes(each)
  const configs = topology.rows[partition] ?? []
  const isStrong = isReplicaIn(configs, member)
  const replicas = isStrong ? configs.at(-1)!.owners : usedReplicas(topology, topology.claim[partition]!)
  // A multi-master move depends on each bucket's own quorums, and on no majority.
  if (isStrong && 2 * replicas.filter(isAlive).length < replicas.length) return { brake: 'lost-majority' }
  const target = topology.target[partition]!
  const awaited = (isStrong ? target : usedReplicas(topology, target)).find(
    (each) => !isAlive(each) && !replicas.includes(each),
  )
  if (awaited !== undefined) return { brake: 'new-owner-dead', brakeNode: awaited }
  if (isStrong) return undefined
  if (awaitsOutReplica(topology, partition, isAlive)) return { brake: 'bucket' }
  const damaged = replicas.find((replica) =>
    reports.get(replica)?.findings.some(({ kind, value }) => kind === 'damaged' && value === partition),
  )
  return damaged === undefined ? undefined : { brake: 'damage', brakeNode: damaged }
}
