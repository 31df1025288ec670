import type { Appoint, ConfigStep } from '../coordination/partition-config-changes.js'
import { wantedOwners } from '../coordination/two-nodes.js'
import { evenLeaders, leastLoaded } from '../placement/leader-policy.js'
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
import { ownerChange } from './owner-policy.js'

/** After each further so many milliseconds, one more member proposes a successor for a dead leader. */
const turnMs = 500

export interface Alive {
  /** For how long the member has been considered dead. `undefined`: it is alive. */
  readonly deadForMs: (member: MemberNumber) => number | undefined
  /** Absent: all members are fit. */
  readonly fitness?: Fitness | undefined
}

/** What a member knows in addition to the topology. Most is about partitions that it leads, or is to lead. */
export interface ConfigPolicyView extends Alive {
  readonly self: MemberNumber
  /** By partition: who led before the present leader, if this member has seen the change. */
  readonly formerLeaders?: readonly MemberNumber[]
  /** This member has finished leader recovery in this term. */
  readonly isSettled: (partition: number, term: number) => boolean
  /** This member cannot lead in this term, because it lacks records that the returned owner has. */
  readonly better: (partition: number, term: number) => MemberNumber | undefined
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
 *   still work, only so many that at most `handOversMax` are not settled.
 * - An unfit leader proposes a fit owner, if one can take over.
 * - All else is proposed by the leader of the partition: that its recovery is done, that another owner must lead, one
 *   owner more or less on the way to the `target`, and a successor if others lead fewer partitions. Of these last
 *   two kinds there are at most `plannedMax`, of which `plannedHandOversMax` name another leader.
 */
export function nextConfigSteps(
  topology: Topology,
  view: ConfigPolicyView,
  plannedMax = Number.POSITIVE_INFINITY,
  handOversMax = Number.POSITIVE_INFINITY,
  plannedHandOversMax = plannedMax,
): ConfigStep[] {
  const { self } = view
  const rank = topology.members.filter((each) => isAlive(view, each.number)).findIndex(({ number }) => number === self)
  if (rank < 0) return []
  const layout = layoutOf(topology)
  const restoring = restore(layout, view, rank * turnMs, handOversMax)
  const steps = [...restoring, ...settle(layout, view), ...relieve(layout, view, restoring)]
  if (plannedMax === 0) return steps
  const restored = new Set(steps.map(({ partition }) => partition))
  const planned = changeOwners(layout, view, plannedMax).filter(({ partition }) => !restored.has(partition))
  const wished = steps.length + planned.length === 0 ? balance(layout, view) : planned
  let handOvers = 0
  const allowed = wished.filter((step) => 'owners' in step || handOvers++ < plannedHandOversMax)
  return [...steps, ...allowed.slice(0, plannedMax)]
}

/**
 * Whether a step changes a partition that works, or ends such a change. No client waits for it, so it may share a topology
 * with later steps.
 */
export function canWait({ rows }: Topology, view: ConfigPolicyView, step: ConfigStep): boolean {
  const known = rows[step.partition]
  if (known === undefined) return false
  if ('settled' in step) return works(view, known[0]!) && !view.refuses(known[0]!.leader)
  const { settled, leader, term } = known.at(-1)!
  const isUnable = view.refuses(leader) || (leader === view.self && view.hasRestarted(step.partition, term))
  return settled && !isUnable && isFit(view.fitness, leader) && works(view, known.at(-1)!)
}

/** What follows from a topology alone. It is computed once, because `nextConfigSteps` runs twenty times a second after a change. */
interface Layout {
  readonly topology: Topology
  /** By partition: its last row, and who should own it. */
  readonly last: readonly PartitionConfig[]
  readonly wanted: Topology['target']
  /** By member that a last row names: the partitions that it leads. */
  readonly led: ReadonlyMap<MemberNumber, readonly number[]>
  readonly hasFewerOwners: boolean
}

const layouts = new WeakMap<Topology, Layout>()

function layoutOf(topology: Topology): Layout {
  const known = layouts.get(topology)
  if (known !== undefined) return known
  const last = topology.rows.map((each) => each.at(-1)!)
  const led = new Map<MemberNumber, number[]>()
  last.forEach(({ leader, owners }, partition) => {
    for (const owner of owners) if (!led.has(owner)) led.set(owner, [])
    if (!led.has(leader)) led.set(leader, [])
    led.get(leader)!.push(partition)
  })
  const hasFewerOwners = last.some(({ owners }, partition) => owners.length < topology.target[partition]!.length)
  const layout = { topology, last, wanted: wantedOwners(topology), led, hasFewerOwners }
  layouts.set(topology, layout)
  return layout
}

const countsOf = ({ led }: Layout) => new Map([...led].map(([member, { length }]) => [member, length]))

/** Whether partitions have fewer owners than they should, or a dead one that is being replaced. */
export function lacksCopies(topology: Topology, alive: Alive): boolean {
  const { hasFewerOwners, led } = layoutOf(topology)
  return (
    hasFewerOwners ||
    topology.members.some((member) => isDeparting(member) && led.has(member.number) && !isAlive(alive, member.number))
  )
}

export const ledBy = (topology: Topology, member: MemberNumber): readonly number[] =>
  layoutOf(topology).led.get(member) ?? []

/**
 * The members that get the entries of a partition without being owners. Those of all partitions learn at the same time, so
 * that one pass over a leader's store serves them all.
 */
export function learnersOf({ rows, target }: Topology, partition: number, alive: Alive): MemberNumber[] {
  const { owners } = rows[partition]!.at(-1)!
  return target[partition]!.filter((member) => !owners.includes(member) && isAlive(alive, member))
}

/**
 * Those of its partitions whose learners a leader puts off while it makes new copies: the ones with the fewest copies go
 * first, and have the leader's pass to themselves.
 */
export function postponedBy(
  topology: Topology,
  view: Pick<ConfigPolicyView, 'self' | 'deadForMs' | 'refuses'>,
): Set<number> {
  const { last } = layoutOf(topology)
  const copiesOf = (partition: number) => last[partition]!.owners.filter((owner) => isAlive(view, owner)).length
  const learning = ledBy(topology, view.self).filter(
    (partition) => works(view, last[partition]!) && !learnersOf(topology, partition, view).every(view.refuses),
  )
  const fewest = Math.min(...learning.map(copiesOf))
  return new Set(learning.filter((partition) => copiesOf(partition) > fewest))
}

/** Whether a member that wants to lead nothing still has partitions for which a successor can take over. */
export function isHandingOver({ rows, voters }: Topology, view: ConfigPolicyView): boolean {
  if (!hasMajority(view, voters)) return false
  return rows.some((each) => {
    const { owners } = each.at(-1)!
    const hasSuccessor = owners.some((owner) => canStore(view, owner) && !view.refuses(owner))
    return each.some(({ leader }) => leader === view.self) && hasSuccessor && hasMajority(view, owners)
  })
}

export const isAlive = ({ deadForMs }: Alive, member: MemberNumber) => deadForMs(member) === undefined

const hasMajority = (alive: Alive, owners: readonly MemberNumber[]) =>
  owners.reduce((living, owner) => living + Number(isAlive(alive, owner)), 0) >= majorityOf(owners)

/** The leader is alive, and so is a majority of the owners. */
export const works = (alive: Alive, { leader, owners }: PartitionConfig) =>
  isAlive(alive, leader) && hasMajority(alive, owners)

// Partitions that cannot work

function restore(layout: Layout, view: ConfigPolicyView, patienceMs: number, handOversMax: number): ConfigStep[] {
  const { topology, last, wanted, led } = layout
  const { self, deadForMs } = view
  const counts = countsOf(layout)
  const mayLead = (owner: MemberNumber) => isAlive(view, owner) && !view.refuses(owner)
  const areAllAlive = [...led.keys()].every((owner) => isAlive(view, owner))
  const steps: ConfigStep[] = []
  let handOvers = mayLead(self)
    ? 0
    : topology.rows.filter((configs) => configs.length > 1 && configs[0]!.leader === self).length
  for (const partition of areAllAlive ? (led.get(self) ?? []) : last.keys()) {
    const config = last[partition]!
    const { term, leader, owners } = config
    const named = leader === self ? view.better(partition, term) : undefined
    const better = named !== undefined && isAlive(view, named) ? named : undefined
    const hasRestarted = leader === self && view.hasRestarted(partition, term)
    const canServe = (owner: MemberNumber) => mayLead(owner) && view.isRepairing?.(partition, owner) !== true
    const givesWay =
      leader === self &&
      !mayLead(self) &&
      owners.some((owner) => canServe(owner) && canStore(view, owner)) &&
      handOvers++ < handOversMax
    if (better === undefined && !hasRestarted && !givesWay && (areAllAlive || works(view, config))) continue
    const next = workingOwners(topology.rows[partition]!, view, better)
    if (next === undefined) continue
    const willing = next.filter(canServe)
    const able = fittest(view, willing.length > 0 ? willing : next.filter((owner) => isAlive(view, owner)))
    const choice = hasRestarted ? warmerThanSelf(view, able) : able
    const successor = better ?? (choice.includes(leader) ? leader : leastLoaded(wanted[partition]!, choice, counts))
    counts.set(successor, (counts.get(successor) ?? 0) + 1)
    const deadMs = Math.min(...owners.map((owner) => deadForMs(owner) ?? Number.POSITIVE_INFINITY))
    if (better !== undefined || hasRestarted || givesWay || deadMs >= patienceMs)
      steps.push({ partition, term, leader: successor, owners: next })
  }
  return steps
}

const canStore = (alive: Alive, member: MemberNumber) => isAlive(alive, member) && !alive.fitness?.isStalled(member)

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
function relieve(layout: Layout, view: ConfigPolicyView, restoring: readonly ConfigStep[]): ConfigStep[] {
  const { topology, last, wanted, led } = layout
  const { self, fitness } = view
  if (fitness?.shouldYield !== true) return []
  const canAgree = (members: readonly MemberNumber[]) =>
    members.filter((each) => canStore(view, each) && !view.refuses(each)).length >= majorityOf(members)
  if (topology.etcd === undefined && !canAgree(topology.voters)) return []
  const counts = countsOf(layout)
  const restored = new Set(restoring.map(({ partition }) => partition))
  return (led.get(self) ?? []).flatMap((partition) => {
    const { term, owners } = last[partition]!
    // A stalled leader may never finish recovery, and then cannot know who is level.
    const isReady = (owner: MemberNumber) =>
      view.isCaughtUp(partition, owner) ||
      (fitness.isStalled(self) && !last[partition]!.settled && !view.refuses(owner))
    const successors = owners.filter((owner) => isAlive(view, owner) && fitness.mayTakeOver(owner) && isReady(owner))
    if (restored.has(partition) || successors.length === 0 || !canAgree(owners)) return []
    const leader = leastLoaded(wanted[partition]!, successors, counts)
    counts.set(leader, (counts.get(leader) ?? 0) + 1)
    return { partition, term, leader }
  })
}

/**
 * Owners of whom a majority is alive, `needed` included: the present ones, those of an earlier row that is not replaced
 * for good yet, or the present ones without a dead one. The last helps if exactly half of them are alive.
 */
function workingOwners(
  configs: PartitionConfigs,
  alive: Alive,
  needed?: MemberNumber,
): readonly MemberNumber[] | undefined {
  const { owners } = configs.at(-1)!
  const dead = owners.filter((owner) => !isAlive(alive, owner))
  return [owners, ...configs.map((config) => config.owners), ...dead.map((gone) => without(owners, gone))].find(
    (each) =>
      each.length > 0 &&
      hasMajority(alive, each) &&
      (needed === undefined || (each.includes(needed) && isAlive(alive, needed))) &&
      isValidNextReplicaSet(configs, each),
  )
}

// Partitions that this member leads

function settle({ last, led }: Layout, { self, isSettled }: ConfigPolicyView): ConfigStep[] {
  return (led.get(self) ?? [])
    .filter((partition) => !last[partition]!.settled && isSettled(partition, last[partition]!.term))
    .map((partition) => ({ partition, term: last[partition]!.term, settled: true }))
}

function changeOwners(layout: Layout, view: ConfigPolicyView, most: number): ConfigStep[] {
  const { topology, last, wanted, led } = layout
  const { self, isCaughtUp } = view
  const counts = countsOf(layout)
  const steps: ConfigStep[] = []
  for (const partition of led.get(self) ?? []) {
    if (steps.length === most) break
    const config = last[partition]!
    if (!config.settled || hasOwners(config, wanted[partition]!)) continue
    const change = ownerChange(config, wanted[partition]!, topology.members, (member) => isAlive(view, member))
    if (change === undefined || !works(view, config)) continue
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
  owners: readonly MemberNumber[],
  owner: MemberNumber,
  view: ConfigPolicyView,
): boolean {
  const isCaughtUp = (each: MemberNumber) =>
    each === view.self || (isAlive(view, each) && view.isCaughtUp(partition, each))
  const others = without(owners, owner)
  return isCaughtUp(owner) && others.filter(isCaughtUp).length < majorityOf(others)
}

export function hasOwners({ owners }: PartitionConfig, wanted: readonly MemberNumber[]): boolean {
  for (const member of wanted) if (!owners.includes(member)) return false
  return owners.length === wanted.length
}

const without = (owners: readonly MemberNumber[], gone: MemberNumber) => owners.filter((owner) => owner !== gone)

// Balance

/** Balance alone moves no partition to an unfit member, nor from a warm leader to a warming member. */
const mayBalanceTo = ({ fitness }: ConfigPolicyView, leader: MemberNumber, to: MemberNumber): boolean =>
  isFit(fitness, to) && (fitness?.isWarming(to) !== true || fitness.isWarming(leader) === true)

/** By target, which outlasts many topologies. The circle may change without it. */
const preferences = new WeakMap<Topology['target'], { circle: string; leaders: readonly MemberNumber[] }>()

/**
 * Partitions go to their preferred leaders, unless one of those leads nothing: it is dead, unfit, warming or new. Then `even`
 * spreads the leaderships. The topology alone decides which rule applies, so members that disagree about who is alive
 * do not hand a partition back and forth.
 */
function balance(layout: Layout, view: ConfigPolicyView): ConfigStep[] {
  const { topology, last, wanted, led } = layout
  const { target, circle = [] } = topology
  if (!hasPreferredLeaders(wanted, circle)) return even(layout, view, view.formerLeaders)
  if (preferences.get(target)?.circle !== circle.join())
    preferences.set(target, { circle: circle.join(), leaders: preferredLeaders(target, circle) })
  const preferred = preferences.get(target)!.leaders
  const leads = (member: MemberNumber): boolean => Boolean(led.get(member)?.length)
  if (!preferred.every(leads)) {
    // A member that leads nothing may be unable to for long, so the others do not count on it to relieve its neighbours.
    const first = even(layout, view, preferred).filter(({ leader }) => !leads(leader))
    return first.length > 0 ? first : even(layout, view, preferred, leads)
  }
  const own = led.get(view.self) ?? []
  const isDue = (partition: number): boolean => {
    const [config, to] = [last[partition]!, preferred[partition]!]
    if (to === view.self || !config.settled || !hasOwners(config, wanted[partition]!) || !works(view, config))
      return false
    return isAlive(view, to) && mayBalanceTo(view, view.self, to) && view.isCaughtUp(partition, to)
  }
  // A preferred leader that gave away its last partition would bring the other rule back. A warming one should.
  const keepsOne = preferred.includes(view.self) && view.fitness?.isWarming(view.self) !== true
  return own
    .filter(isDue)
    .slice(0, own.length - Number(keepsOne))
    .map((partition) => ({ partition, term: last[partition]!.term, leader: preferred[partition]! }))
}

/**
 * Waits until all leaders have finished recovery, so that it is known how many each one leads. All
 * members plan the same changes, and each proposes those of the partitions that it leads.
 */
function even(
  { last, wanted, led }: Layout,
  view: ConfigPolicyView,
  firstChoices: readonly MemberNumber[] | undefined,
  mayTake: (member: MemberNumber) => boolean = () => true,
): Appoint[] {
  const own = led.get(view.self)?.length ?? 0
  if (
    ![...led].some(
      ([member, { length }]) =>
        length < own - 1 && mayTake(member) && isAlive(view, member) && mayBalanceTo(view, view.self, member),
    )
  )
    return []
  if (last.some((config) => !config.settled && hasMajority(view, config.owners))) return []
  const candidates = last.map((config, partition) => {
    const living = wanted[partition]!.filter((member) => isAlive(view, member))
    // Another leader would have to begin the snapshots for learners again.
    const hasLearners = living.some((member) => !config.owners.includes(member))
    return works(view, config) && !hasLearners
      ? config.owners.filter(
          (owner) => living.includes(owner) && mayTake(owner) && mayBalanceTo(view, config.leader, owner),
        )
      : []
  })
  const leaders = last.map(({ leader }) => leader)
  return evenLeaders(leaders, candidates, firstChoices)
    .filter(({ partition, to }) => leaders[partition] === view.self && view.isCaughtUp(partition, to))
    .map(({ partition, to }) => ({ partition, term: last[partition]!.term, leader: to }))
}
