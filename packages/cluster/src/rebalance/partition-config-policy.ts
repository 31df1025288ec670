import type { AppointStep, ConfigStep } from '../coordination/partition-config-changes.js'
import { desiredReplicas } from '../coordination/two-nodes.js'
import { balanceLeaders, leastLoaded } from '../placement/leader-policy.js'
import { hasPreferredLeaders, preferredLeaders } from '../placement/preferred-leaders.js'
import { type Fitness, isFit } from '../port/fitness.js'
import type { MemberNumber } from '../port/identity.js'
import {
  isValidNextReplicaSet,
  majorityOf,
  type PartitionConfig,
  type PartitionConfigs,
} from '../port/partition-config.js'
import { isDeparting, type Topology } from '../port/topology.js'
import { nextReplicaStep } from './replica-step-policy.js'

/** After each further so many milliseconds, one more member proposes a successor for a dead leader. */
const proposerStaggerMs = 500

export interface LivenessView {
  /** For how long the member has been considered dead. `undefined`: it is alive. */
  readonly deadForMs: (member: MemberNumber) => number | undefined
  /** Absent: all members are fit. */
  readonly fitness?: Fitness | undefined
}

/** What a member knows in addition to the topology. Most is about partitions that it leads, or is to lead. */
export interface ConfigPolicyView extends LivenessView {
  readonly self: MemberNumber
  /** By partition: who led before the present leader, if this member has seen the change. */
  readonly formerLeaders?: readonly MemberNumber[]
  /** This member has finished leader recovery in this term. */
  readonly isSettled: (partition: number, term: number) => boolean
  /** This member cannot lead in this term, because it lacks records that the returned owner has. */
  readonly betterLeader: (partition: number, term: number) => MemberNumber | undefined
  /** The member has damaged records in the partition, and could not serve it yet. Not known of all members. */
  readonly isRepairing?: (partition: number, member: MemberNumber) => boolean
  /** It has promised this term before a restart, and so cannot lead in it any more. */
  readonly hasRestarted: (partition: number, term: number) => boolean
  /** The other member has all entries, or nearly all. */
  readonly isCaughtUp: (partition: number, member: MemberNumber) => boolean
  /** The disk of the member refuses writes, or it is about to stop. Not known of all members. */
  readonly refuses: (member: MemberNumber) => boolean
}

/**
 * The next changes of leaders and owners that this member wishes.
 *
 * - A partition whose leader is dead gets another one. All members would choose the same, but they propose it one after
 *   the other. A leader that is about to stop, or whose disk refuses writes, proposes another one itself: of partitions that
 *   still work, only so many that at most `leaderTransfersMax` are not settled.
 * - An unfit leader proposes a fit owner, if one can take over.
 * - All else is proposed by the leader of the partition: that its recovery is done, that another owner must lead, one
 *   owner more or less on the way to the `target`, and a successor if others lead fewer partitions. Of these last
 *   two kinds there are at most `plannedMax`, of which `plannedTransfersMax` name another leader.
 */
export function nextConfigSteps(
  topology: Topology,
  view: ConfigPolicyView,
  plannedMax = Number.POSITIVE_INFINITY,
  leaderTransfersMax = Number.POSITIVE_INFINITY,
  plannedTransfersMax = plannedMax,
): ConfigStep[] {
  const { self } = view
  const rank = topology.members.filter((each) => isAlive(view, each.number)).findIndex(({ number }) => number === self)
  if (rank < 0) return []
  const layout = layoutOf(topology)
  const failovers = failoverSteps(layout, view, rank * proposerStaggerMs, leaderTransfersMax)
  const steps = [...failovers, ...settleSteps(layout, view), ...unfitLeaderSteps(layout, view, failovers)]
  if (plannedMax === 0) return steps
  const handled = new Set(steps.map(({ partition }) => partition))
  const planned = replicaChangeSteps(layout, view, plannedMax).filter(({ partition }) => !handled.has(partition))
  const proposed = steps.length + planned.length === 0 ? balanceSteps(layout, view) : planned
  let transfers = 0
  const allowed = proposed.filter((step) => 'owners' in step || transfers++ < plannedTransfersMax)
  return [...steps, ...allowed.slice(0, plannedMax)]
}

/**
 * Whether a step changes a partition that works, or ends such a change. No client waits for it, so it may share a topology
 * with later steps.
 */
export function canWait({ rows }: Topology, view: ConfigPolicyView, step: ConfigStep): boolean {
  const known = rows[step.partition]
  if (known === undefined) return false
  if ('settled' in step) return isAvailable(view, known[0]!) && !view.refuses(known[0]!.leader)
  const { settled, leader, term } = known.at(-1)!
  const isUnable = view.refuses(leader) || (leader === view.self && view.hasRestarted(step.partition, term))
  return settled && !isUnable && isFit(view.fitness, leader) && isAvailable(view, known.at(-1)!)
}

/** What follows from a topology alone. It is computed once, because `nextConfigSteps` runs twenty times a second after a change. */
interface PartitionLayout {
  readonly topology: Topology
  /** By partition: its last row, and who should own it. */
  readonly lastConfigs: readonly PartitionConfig[]
  readonly wanted: Topology['target']
  /** By member that a last row names: the partitions that it leads. */
  readonly ledPartitions: ReadonlyMap<MemberNumber, readonly number[]>
  readonly hasFewerReplicas: boolean
}

const layouts = new WeakMap<Topology, PartitionLayout>()

function layoutOf(topology: Topology): PartitionLayout {
  const known = layouts.get(topology)
  if (known !== undefined) return known
  const lastConfigs = topology.rows.map((each) => each.at(-1)!)
  const ledPartitions = new Map<MemberNumber, number[]>()
  lastConfigs.forEach(({ leader, owners }, partition) => {
    for (const replica of owners) if (!ledPartitions.has(replica)) ledPartitions.set(replica, [])
    if (!ledPartitions.has(leader)) ledPartitions.set(leader, [])
    ledPartitions.get(leader)!.push(partition)
  })
  const hasFewerReplicas = lastConfigs.some(
    ({ owners }, partition) => owners.length < topology.target[partition]!.length,
  )
  const layout = { topology, lastConfigs, wanted: desiredReplicas(topology), ledPartitions, hasFewerReplicas }
  layouts.set(topology, layout)
  return layout
}

const countsOf = ({ ledPartitions }: PartitionLayout) =>
  new Map([...ledPartitions].map(([member, { length }]) => [member, length]))

/** Whether partitions have fewer owners than they should, or a dead one that is being replaced. */
export function hasMissingReplicas(topology: Topology, liveness: LivenessView): boolean {
  const { hasFewerReplicas, ledPartitions } = layoutOf(topology)
  return (
    hasFewerReplicas ||
    topology.members.some(
      (member) => isDeparting(member) && ledPartitions.has(member.number) && !isAlive(liveness, member.number),
    )
  )
}

export const ledBy = (topology: Topology, member: MemberNumber): readonly number[] =>
  layoutOf(topology).ledPartitions.get(member) ?? []

/**
 * The members that get the entries of a partition without being owners. Those of all partitions learn at the same time, so
 * that one pass over a leader's store serves them all.
 */
export function learnersOf({ rows, target }: Topology, partition: number, liveness: LivenessView): MemberNumber[] {
  const { owners } = rows[partition]!.at(-1)!
  return target[partition]!.filter((member) => !owners.includes(member) && isAlive(liveness, member))
}

/**
 * Those of its partitions whose learners a leader puts off while it makes new copies: the ones with the fewest copies go
 * first, and have the leader's pass to themselves.
 */
export function postponedBy(
  topology: Topology,
  view: Pick<ConfigPolicyView, 'self' | 'deadForMs' | 'refuses'>,
): Set<number> {
  const { lastConfigs } = layoutOf(topology)
  const liveCountOf = (partition: number) =>
    lastConfigs[partition]!.owners.filter((replica) => isAlive(view, replica)).length
  const learning = ledBy(topology, view.self).filter(
    (partition) =>
      isAvailable(view, lastConfigs[partition]!) && !learnersOf(topology, partition, view).every(view.refuses),
  )
  const fewest = Math.min(...learning.map(liveCountOf))
  return new Set(learning.filter((partition) => liveCountOf(partition) > fewest))
}

/** Whether a member that wants to lead nothing still has partitions for which a successor can take over. */
export function isTransferringLeadership({ rows, voters }: Topology, view: ConfigPolicyView): boolean {
  if (!hasMajority(view, voters)) return false
  return rows.some((each) => {
    const { owners } = each.at(-1)!
    const hasSuccessor = owners.some((replica) => canStore(view, replica) && !view.refuses(replica))
    return each.some(({ leader }) => leader === view.self) && hasSuccessor && hasMajority(view, owners)
  })
}

export const isAlive = ({ deadForMs }: LivenessView, member: MemberNumber) => deadForMs(member) === undefined

const hasMajority = (liveness: LivenessView, replicas: readonly MemberNumber[]) =>
  replicas.reduce((living, replica) => living + Number(isAlive(liveness, replica)), 0) >= majorityOf(replicas)

/** The leader is alive, and so is a majority of the owners. */
export const isAvailable = (liveness: LivenessView, { leader, owners }: PartitionConfig) =>
  isAlive(liveness, leader) && hasMajority(liveness, owners)

// Partitions that cannot work

function failoverSteps(
  layout: PartitionLayout,
  view: ConfigPolicyView,
  proposerTimeoutMs: number,
  leaderTransfersMax: number,
): ConfigStep[] {
  const { topology, lastConfigs, wanted, ledPartitions } = layout
  const { self, deadForMs } = view
  const counts = countsOf(layout)
  const mayLead = (replica: MemberNumber) => isAlive(view, replica) && !view.refuses(replica)
  const areAllAlive = [...ledPartitions.keys()].every((replica) => isAlive(view, replica))
  const steps: ConfigStep[] = []
  let transfers = mayLead(self)
    ? 0
    : topology.rows.filter((configs) => configs.length > 1 && configs[0]!.leader === self).length
  for (const partition of areAllAlive ? (ledPartitions.get(self) ?? []) : lastConfigs.keys()) {
    const config = lastConfigs[partition]!
    const { term, leader, owners } = config
    const named = leader === self ? view.betterLeader(partition, term) : undefined
    const betterLeader = named !== undefined && isAlive(view, named) ? named : undefined
    const hasRestarted = leader === self && view.hasRestarted(partition, term)
    const canServe = (replica: MemberNumber) => mayLead(replica) && view.isRepairing?.(partition, replica) !== true
    const shouldTransfer =
      leader === self &&
      !mayLead(self) &&
      owners.some((replica) => canServe(replica) && canStore(view, replica)) &&
      transfers++ < leaderTransfersMax
    if (betterLeader === undefined && !hasRestarted && !shouldTransfer && (areAllAlive || isAvailable(view, config)))
      continue
    const next = viableReplicas(topology.rows[partition]!, view, betterLeader)
    if (next === undefined) continue
    const willing = next.filter(canServe)
    const able = fittest(view, willing.length > 0 ? willing : next.filter((replica) => isAlive(view, replica)))
    const choice = hasRestarted ? warmerThanSelf(view, able) : able
    const successor =
      betterLeader ?? (choice.includes(leader) ? leader : leastLoaded(wanted[partition]!, choice, counts))
    counts.set(successor, (counts.get(successor) ?? 0) + 1)
    const deadMs = Math.min(...owners.map((replica) => deadForMs(replica) ?? Number.POSITIVE_INFINITY))
    if (betterLeader !== undefined || hasRestarted || shouldTransfer || deadMs >= proposerTimeoutMs)
      steps.push({ partition, term, leader: successor, owners: next })
  }
  return steps
}

const canStore = (liveness: LivenessView, member: MemberNumber) =>
  isAlive(liveness, member) && !liveness.fitness?.isStalled(member)

/** The fit ones of these members. Without any, those whose disks work, or else all: an unfit leader is better than none. */
function fittest(view: ConfigPolicyView, members: readonly MemberNumber[]): readonly MemberNumber[] {
  const tiers = [members.filter((each) => isFit(view.fitness, each)), members.filter((each) => canStore(view, each))]
  return tiers.find(({ length }) => length > 0) ?? members
}

/** For a leader that was back before the others missed it: the members that are warm while it is not. Without any, all. */
function warmerThanSelf(
  { self, fitness }: ConfigPolicyView,
  members: readonly MemberNumber[],
): readonly MemberNumber[] {
  const warm = fitness?.isWarming(self) ? members.filter((each) => fitness.isWarming(each) === false) : []
  return warm.length > 0 ? warm : members
}

/** The hand-overs of an unfit leader. It keeps a partition unless a healthier owner can get the promises of a majority. */
function unfitLeaderSteps(
  layout: PartitionLayout,
  view: ConfigPolicyView,
  failovers: readonly ConfigStep[],
): ConfigStep[] {
  const { topology, lastConfigs, wanted, ledPartitions } = layout
  const { self, fitness } = view
  if (fitness?.shouldYield !== true) return []
  const canAgree = (members: readonly MemberNumber[]) =>
    members.filter((each) => canStore(view, each) && !view.refuses(each)).length >= majorityOf(members)
  if (topology.etcd === undefined && !canAgree(topology.voters)) return []
  const counts = countsOf(layout)
  const handled = new Set(failovers.map(({ partition }) => partition))
  return (ledPartitions.get(self) ?? []).flatMap((partition) => {
    const { term, owners } = lastConfigs[partition]!
    // A stalled leader may never finish recovery, and then cannot know who is level.
    const isReady = (replica: MemberNumber) =>
      view.isCaughtUp(partition, replica) ||
      (fitness.isStalled(self) && !lastConfigs[partition]!.settled && !view.refuses(replica))
    const successors = owners.filter(
      (replica) => isAlive(view, replica) && fitness.mayTakeOver(replica) && isReady(replica),
    )
    if (handled.has(partition) || successors.length === 0 || !canAgree(owners)) return []
    const leader = leastLoaded(wanted[partition]!, successors, counts)
    counts.set(leader, (counts.get(leader) ?? 0) + 1)
    return { partition, term, leader }
  })
}

/**
 * Owners of whom a majority is alive, `needed` included: the present ones, those of an earlier row that is not replaced
 * for good yet, or the present ones without a dead one. The last helps if exactly half of them are alive.
 */
function viableReplicas(
  configs: PartitionConfigs,
  liveness: LivenessView,
  needed?: MemberNumber,
): readonly MemberNumber[] | undefined {
  const { owners } = configs.at(-1)!
  const dead = owners.filter((replica) => !isAlive(liveness, replica))
  return [owners, ...configs.map((config) => config.owners), ...dead.map((removed) => without(owners, removed))].find(
    (each) =>
      each.length > 0 &&
      hasMajority(liveness, each) &&
      (needed === undefined || (each.includes(needed) && isAlive(liveness, needed))) &&
      isValidNextReplicaSet(configs, each),
  )
}

// Partitions that this member leads

function settleSteps(
  { lastConfigs, ledPartitions }: PartitionLayout,
  { self, isSettled }: ConfigPolicyView,
): ConfigStep[] {
  return (ledPartitions.get(self) ?? [])
    .filter((partition) => !lastConfigs[partition]!.settled && isSettled(partition, lastConfigs[partition]!.term))
    .map((partition) => ({ partition, term: lastConfigs[partition]!.term, settled: true }))
}

function replicaChangeSteps(layout: PartitionLayout, view: ConfigPolicyView, stepsMax: number): ConfigStep[] {
  const { topology, lastConfigs, wanted, ledPartitions } = layout
  const { self, isCaughtUp } = view
  const counts = countsOf(layout)
  const steps: ConfigStep[] = []
  for (const partition of ledPartitions.get(self) ?? []) {
    if (steps.length === stepsMax) break
    const config = lastConfigs[partition]!
    if (!config.settled || hasReplicas(config, wanted[partition]!)) continue
    const change = nextReplicaStep(config, wanted[partition]!, topology.members, (member) => isAlive(view, member))
    if (change === undefined || !isAvailable(view, config)) continue
    const { add, remove } = change
    const { term, leader, owners } = config
    // Otherwise a partition that is to have fewer owners could be left with a single copy until the learners have theirs.
    if (
      remove !== undefined &&
      isAlive(view, remove) &&
      !learnersOf(topology, partition, view).every((each) => isCaughtUp(partition, each))
    )
      continue
    if (remove !== undefined && remove !== self && isNeeded(partition, owners, remove, view)) continue
    if (add !== undefined) {
      // The new owner comes before a dead one goes: of two owners, a survivor would go on alone with the only copy of new writes.
      if (isCaughtUp(partition, add)) steps.push({ partition, term, leader, owners: [...owners, add] })
    } else if (remove !== self) steps.push({ partition, term, leader, owners: without(owners, remove!) })
    else {
      const successors = owners.filter((each) => each !== self && isAlive(view, each) && isCaughtUp(partition, each))
      if (successors.length === 0) continue
      const successor = leastLoaded(wanted[partition]!, fittest(view, successors), counts)
      counts.set(successor, (counts.get(successor) ?? 0) + 1)
      steps.push({ partition, term, leader: successor })
    }
  }
  return steps
}

/** Whether the owner is level, and too few of the others are: without it, writes would wait until they have caught up. */
function isNeeded(
  partition: number,
  replicas: readonly MemberNumber[],
  replica: MemberNumber,
  view: ConfigPolicyView,
): boolean {
  const isCaughtUp = (each: MemberNumber) =>
    each === view.self || (isAlive(view, each) && view.isCaughtUp(partition, each))
  const others = without(replicas, replica)
  return isCaughtUp(replica) && others.filter(isCaughtUp).length < majorityOf(others)
}

export function hasReplicas({ owners }: PartitionConfig, wanted: readonly MemberNumber[]): boolean {
  for (const member of wanted) if (!owners.includes(member)) return false
  return owners.length === wanted.length
}

const without = (replicas: readonly MemberNumber[], removed: MemberNumber) =>
  replicas.filter((replica) => replica !== removed)

// Balance

/** Balance alone moves no partition to an unfit member, nor from a warm leader to a warming member. */
const mayBalanceTo = ({ fitness }: ConfigPolicyView, leader: MemberNumber, to: MemberNumber): boolean =>
  isFit(fitness, to) && (fitness?.isWarming(to) !== true || fitness.isWarming(leader) === true)

/** By target, which outlasts many topologies. The circle may change without it. */
const preferences = new WeakMap<Topology['target'], { circle: string; leaders: readonly MemberNumber[] }>()

/**
 * Partitions go to their preferred leaders, unless one of those leads nothing: it is dead, unfit, warming or new. Then `balanceByCount`
 * spreads the leaderships. The topology alone decides which rule applies, so members that disagree about who is alive
 * do not hand a partition back and forth.
 */
function balanceSteps(layout: PartitionLayout, view: ConfigPolicyView): ConfigStep[] {
  const { topology, lastConfigs, wanted, ledPartitions } = layout
  const { target, circle = [] } = topology
  if (!hasPreferredLeaders(wanted, circle)) return balanceByCount(layout, view, view.formerLeaders)
  if (preferences.get(target)?.circle !== circle.join())
    preferences.set(target, { circle: circle.join(), leaders: preferredLeaders(target, circle) })
  const preferred = preferences.get(target)!.leaders
  const leads = (member: MemberNumber): boolean => Boolean(ledPartitions.get(member)?.length)
  if (!preferred.every(leads)) {
    // A member that leads nothing may be unable to for long, so the others do not count on it to relieve its neighbours.
    const first = balanceByCount(layout, view, preferred).filter(({ leader }) => !leads(leader))
    return first.length > 0 ? first : balanceByCount(layout, view, preferred, leads)
  }
  const own = ledPartitions.get(view.self) ?? []
  const isDue = (partition: number): boolean => {
    const [config, to] = [lastConfigs[partition]!, preferred[partition]!]
    if (to === view.self || !config.settled || !hasReplicas(config, wanted[partition]!) || !isAvailable(view, config))
      return false
    return isAlive(view, to) && mayBalanceTo(view, view.self, to) && view.isCaughtUp(partition, to)
  }
  // A preferred leader that gave away its last partition would bring the other rule back. A warming one should.
  const keepsOne = preferred.includes(view.self) && view.fitness?.isWarming(view.self) !== true
  return own
    .filter(isDue)
    .slice(0, own.length - Number(keepsOne))
    .map((partition) => ({ partition, term: lastConfigs[partition]!.term, leader: preferred[partition]! }))
}

/**
 * Waits until all leaders have finished recovery, so that it is known how many each one leads. All
 * members plan the same changes, and each proposes those of the partitions that it leads.
 */
function balanceByCount(
  { lastConfigs, wanted, ledPartitions }: PartitionLayout,
  view: ConfigPolicyView,
  firstChoices: readonly MemberNumber[] | undefined,
  mayTake: (member: MemberNumber) => boolean = () => true,
): AppointStep[] {
  const own = ledPartitions.get(view.self)?.length ?? 0
  if (
    ![...ledPartitions].some(
      ([member, { length }]) =>
        length < own - 1 && mayTake(member) && isAlive(view, member) && mayBalanceTo(view, view.self, member),
    )
  )
    return []
  if (lastConfigs.some((config) => !config.settled && hasMajority(view, config.owners))) return []
  const candidates = lastConfigs.map((config, partition) => {
    const living = wanted[partition]!.filter((member) => isAlive(view, member))
    // Another leader would have to begin the snapshots for learners again.
    const hasLearners = living.some((member) => !config.owners.includes(member))
    return isAvailable(view, config) && !hasLearners
      ? config.owners.filter(
          (replica) => living.includes(replica) && mayTake(replica) && mayBalanceTo(view, config.leader, replica),
        )
      : []
  })
  const leaders = lastConfigs.map(({ leader }) => leader)
  return balanceLeaders(leaders, candidates, firstChoices)
    .filter(({ partition, to }) => leaders[partition] === view.self && view.isCaughtUp(partition, to))
    .map(({ partition, to }) => ({ partition, term: lastConfigs[partition]!.term, leader: to }))
}
