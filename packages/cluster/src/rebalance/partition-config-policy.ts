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

/**
 * Delay between successive members proposing a failover for a dead leader, so that they do not all propose together.
 */
const proposerStaggerMs = 500

export interface LivenessView {
  /** Returns how long the member has been considered dead, in milliseconds, or `undefined` if it is alive. */
  readonly deadForMs: (member: MemberNumber) => number | undefined
  /** The results of the members' health checks. If absent, all members count as healthy. */
  readonly fitness?: Fitness | undefined
}

/**
 * What a member knows locally, in addition to the topology, when it plans changes to partitions' leaders and replicas.
 * Most fields concern the partitions whose configuration names this member as leader.
 */
export interface ConfigPolicyView extends LivenessView {
  readonly self: MemberNumber
  /** The previous leader of each partition, if this member has seen the leader change. */
  readonly formerLeaders?: readonly MemberNumber[]
  /** Whether this member, as leader, has committed the first entry of the given term. */
  readonly isSettled: (partition: number, term: number) => boolean
  /**
   * Returns the replica that must lead the partition instead of this member, because it has records that this member is
   * missing. Returns `undefined` if this member has found no such replica in the given term.
   */
  readonly betterLeader: (partition: number, term: number) => MemberNumber | undefined
  /**
   * Whether the member has damaged records in the partition, and cannot serve it yet. This node does not know that for
   * every member.
   */
  readonly isRepairing?: (partition: number, member: MemberNumber) => boolean
  /**
   * Whether this member promised the given term before it restarted, and therefore cannot lead in that term (rule 9 in
   * docs/internals/cluster/strong.md).
   */
  readonly hasRestarted: (partition: number, term: number) => boolean
  /** Whether the given member has all or nearly all entries of the partition. */
  readonly isCaughtUp: (partition: number, member: MemberNumber) => boolean
  /**
   * Whether the member's disk rejects writes, or the member is about to shut down. For some members this node has no
   * such information.
   */
  readonly refuses: (member: MemberNumber) => boolean
}

/**
 * Returns the configuration changes of strong partitions that this member should propose next
 * (docs/internals/cluster/strong.md).
 *
 * - Failover: a partition whose leader is dead gets a new leader. All members would choose the same successor, and they
 *   propose it at staggered times.
 * - A leader that is shutting down, or whose disk rejects writes, proposes its own successor. Among partitions that are
 *   still available, at most `leaderTransfersMax` such transfers are in flight at a time.
 * - A leader that fails its health checks proposes a healthy replica, if one can take over.
 * - The partition's leader proposes all other changes: marking a configuration as committed after leader recovery,
 *   yielding to a replica that has records which the leader is missing, and rebalancing.
 *
 * A rebalancing change adds or removes one replica on the way to the desired replicas (`target`), or balances
 * leadership. There are at most `plannedMax` such changes, of which at most `plannedTransfersMax` change the leader.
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
 * Whether a change to a partition's configuration may be delayed, so that it can be batched with later changes. That is
 * allowed if no client is waiting for the change, because the partition is still available under its previous
 * configuration.
 */
export function canWait({ rows }: Topology, view: ConfigPolicyView, step: ConfigStep): boolean {
  const known = rows[step.partition]
  if (known === undefined) return false
  if ('settled' in step) return isAvailable(view, known[0]!) && !view.refuses(known[0]!.leader)
  const { settled, leader, term } = known.at(-1)!
  const isUnable = view.refuses(leader) || (leader === view.self && view.hasRestarted(step.partition, term))
  return settled && !isUnable && isFit(view.fitness, leader) && isAvailable(view, known.at(-1)!)
}

/**
 * Data derived from the topology alone. It is cached per topology, because `nextConfigSteps` runs twenty times a second
 * after a change.
 */
interface PartitionLayout {
  readonly topology: Topology
  /** The latest configuration of each partition. `wanted` has each partition's desired replicas. */
  readonly lastConfigs: readonly PartitionConfig[]
  readonly wanted: Topology['target']
  /** The partitions that each member leads. Every member of a latest configuration has an entry, which may be empty. */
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

/** Whether any partition has fewer replicas than desired, or has a dead replica that is being replaced. */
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
 * Returns a partition's learners: the live members that should become its replicas, and that receive its log entries
 * but do not vote yet. The learners of all partitions catch up concurrently, so that one scan of a leader's store
 * serves them all.
 */
export function learnersOf({ rows, target }: Topology, partition: number, liveness: LivenessView): MemberNumber[] {
  const { owners } = rows[partition]!.at(-1)!
  return target[partition]!.filter((member) => !owners.includes(member) && isAlive(liveness, member))
}

/**
 * Returns the partitions that this leader should not copy to their learners yet during re-replication. Only the
 * partitions with the fewest live replicas are copied now, so that they do not compete with less urgent ones.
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

/**
 * Whether this member, which wants to give up all leaderships, still leads a partition that another replica can take
 * over.
 */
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

/** Whether the leader and a majority of the replicas are alive. */
export const isAvailable = (liveness: LivenessView, { leader, owners }: PartitionConfig) =>
  isAlive(liveness, leader) && hasMajority(liveness, owners)

// Replacing leaders that are dead, stopping or unhealthy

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
  const areAllAlive = ledPartitions.keys().every((replica) => isAlive(view, replica))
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

/**
 * Returns the members that pass their health checks. If there are none, returns those whose disks work, or else all
 * members: an unhealthy leader is better than no leader.
 */
function fittest(view: ConfigPolicyView, members: readonly MemberNumber[]): readonly MemberNumber[] {
  const tiers = [members.filter((each) => isFit(view.fitness, each)), members.filter((each) => canStore(view, each))]
  return tiers.find(({ length }) => length > 0) ?? members
}

/**
 * Narrows the candidates for a partition's next leader, after this member has restarted while it was the leader. While
 * this member is still preloading its SSTables, candidates that have finished preloading are preferred. In all other
 * cases, returns all candidates.
 */
function warmerThanSelf(
  { self, fitness }: ConfigPolicyView,
  members: readonly MemberNumber[],
): readonly MemberNumber[] {
  const warm = fitness?.isWarming(self) ? members.filter((each) => fitness.isWarming(each) === false) : []
  return warm.length > 0 ? warm : members
}

/**
 * Returns the leadership transfers that this member proposes when it fails its health checks. It transfers a partition
 * only if a healthier replica exists, and if a majority of the replicas can write to disk, which they must do to accept
 * a new leader.
 */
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
    // A leader with a stalled disk may never finish leader recovery, and then cannot know which replicas are caught up.
    // In that case, accept any replica that is not rejecting writes.
    const isReady = (replica: MemberNumber) =>
      view.isCaughtUp(partition, replica) ||
      (fitness.isStalled(self) && !lastConfigs[partition]!.settled && !view.refuses(replica))
    const successors = owners.filter(
      (replica) => isAlive(view, replica) && fitness.mayTakeOver(replica) && isReady(replica),
    )
    // If only replicas that are to be removed can take over, they would hand leadership back, and never be removed.
    const desired = wanted[partition]!
    const wouldReturn =
      desired.includes(self) && desired.every((each) => owners.includes(each) && !successors.includes(each))
    if (wouldReturn && !fitness.isStalled(self)) return []
    if (handled.has(partition) || successors.length === 0 || !canAgree(owners)) return []
    const leader = leastLoaded(wanted[partition]!, successors, counts)
    counts.set(leader, (counts.get(leader) ?? 0) + 1)
    return { partition, term, leader }
  })
}

/**
 * Returns a valid replica set for the partition's next configuration, or `undefined` if there is none. The set must
 * have a live majority, and include the member `needed`. It tries, in order:
 * - the current replicas
 * - the replicas of each earlier configuration that the topology still keeps
 * - the current replicas minus a dead one, which helps if exactly half of them are alive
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

// Changes to the partitions that this member leads: committing configurations, and adding or removing replicas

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
    // Remove no live replica until the learners have caught up. Otherwise, lowering the replication factor could
    // temporarily leave the partition with a single replica.
    if (
      remove !== undefined &&
      isAlive(view, remove) &&
      !learnersOf(topology, partition, view).every((each) => isCaughtUp(partition, each))
    )
      continue
    if (remove !== undefined && remove !== self && isNeededForQuorum(partition, owners, remove, view)) continue
    if (add !== undefined) {
      // A new replica is added before a dead one is removed. In the opposite order, two replicas could remain. If one
      // of them then failed, the other would continue alone and hold the only copy of new writes.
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

/**
 * Whether removing `replica` would block writes, because it is caught up and the remaining replicas have no caught-up
 * majority.
 */
function isNeededForQuorum(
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

// Spreading leadership evenly over the members

/**
 * Whether leader balancing may transfer leadership to `to`. It never transfers to a member that fails its health
 * checks, nor to one that is still preloading its SSTables unless the current leader is preloading too.
 */
const mayBalanceTo = ({ fitness }: ConfigPolicyView, leader: MemberNumber, to: MemberNumber): boolean =>
  isFit(fitness, to) && (fitness?.isWarming(to) !== true || fitness.isWarming(leader) === true)

/**
 * Cache of preferred leaders, keyed by the desired placement (`target`), which many topologies share. An entry also
 * stores the copyset ring, which can change independently.
 */
const preferences = new WeakMap<Topology['target'], { circle: string; leaders: readonly MemberNumber[] }>()

/**
 * Returns the leadership transfers that balance the load. Normally each partition goes to its preferred leader (see
 * `preferredLeaders`). If some preferred leader leads no partition, because it is dead, unhealthy, warming up or new,
 * `balanceByCount` evens out the number of partitions per leader instead.
 *
 * The choice between the two depends only on the topology, so members that disagree about liveness do not transfer a
 * partition back and forth.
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
    // First transfer partitions to the members that lead none. If that is impossible, balance only among the members
    // that lead some. A member that leads none may stay unable to lead for a long time, and must not hold up balancing.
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
  // A preferred leader keeps leading at least one partition. If it led none, all members would stop using the preferred
  // leaders, and would only even out the partition counts (`balanceByCount`). That is wanted only while this member is
  // warming up after a restart, so only then may it give up all its partitions.
  const keepsOne = preferred.includes(view.self) && view.fitness?.isWarming(view.self) !== true
  return own
    .filter(isDue)
    .slice(0, own.length - Number(keepsOne))
    .map((partition) => ({ partition, term: lastConfigs[partition]!.term, leader: preferred[partition]! }))
}

/**
 * Returns leadership transfers that even out the number of partitions that each member leads. It waits until all
 * leaders have finished leader recovery, so that these numbers are stable. All members plan the same transfers, and
 * each proposes only the transfers of its own partitions.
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
    // Do not transfer a partition that has learners, because a new leader would have to send them their snapshots from
    // the start.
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
