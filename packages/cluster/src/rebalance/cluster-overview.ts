import { isDeleted } from '../coordination/prefix-changes.js'
import { desiredReplicas, type NodePair, pairOf } from '../coordination/two-nodes.js'
import { lowerTolerance, type Tolerance, toleranceOf } from '../placement/failure-domains.js'
import { countLeaders } from '../placement/leader-policy.js'
import { isFit } from '../port/fitness.js'
import type { MemberNumber } from '../port/identity.js'
import { majorityOf, type PartitionConfigs } from '../port/partition-config.js'
import type { Bucket, Member, Topology } from '../port/topology.js'
import { isAlive, isAvailable, type LivenessView } from './partition-config-policy.js'
import type { RecopyStatus } from './recopy-policy.js'

export interface MemberOverview extends Pick<Member, 'number' | 'host' | 'zone' | 'address' | 'state'> {
  /** For how long it has been considered dead. `undefined`: it is alive. */
  readonly deadForMs: number | undefined
  /** Why it is unfit. Absent: it is fit. Of a dead member only a crash loop is named. */
  readonly unfitReasons?: readonly string[]
  /** Absent: it is warm or dead. */
  readonly isWarming?: boolean
  /** How many partitions it leads. */
  readonly leads: number
  /** Of how many partitions it has a copy. A dead member still has them when it returns. */
  readonly holds: number
  /** If it is dead or out. */
  readonly recopy?: Omit<RecopyStatus, 'member'>
}

/** The strong partitions and their owners, as one member sees them. */
export interface ClusterOverview {
  readonly self: MemberNumber
  /** Not those that were removed. */
  readonly members: readonly MemberOverview[]
  readonly partitions: number
  /** Of so many partitions no living node is known that takes their commands. */
  readonly withoutLeader: number
  /** The replication factor. */
  readonly replicas: number
  /** Empty if etcd keeps the topology. */
  readonly voters: readonly MemberNumber[]
  /** How many copies each partition should have: fewer than `replicas` in a cluster with fewer members. */
  readonly copiesWanted: number
  /** How many partitions have fewer copies on living nodes, and how many copies the worst of them has. */
  readonly withFewerCopies: number
  readonly fewestCopies: number
  /** Who gets copies at present. */
  readonly copyingTo: readonly MemberNumber[]
  /** Whichever so many nodes end now, the others go on with all partitions. */
  readonly spareNodes: number
  /** The same for whole machines, and for whole zones. */
  readonly spareMachines: number
  readonly spareZones: number
  /** With exactly two nodes: which one votes, and which one only keeps a copy. */
  readonly pair?: NodePair
  /** See `Topology.etcd`. */
  readonly etcd?: string
  /** Why this node cannot use it now. */
  readonly etcdProblem?: string
}

/**
 * `leads`: whether this member itself takes the commands of a partition that it is to lead. `isCopied`: whether a learner
 * has all records of a partition.
 */
export function clusterOverview(
  topology: Topology,
  self: MemberNumber,
  liveness: LivenessView,
  leads: (partition: number) => boolean,
  isCopied: (partition: number, learner: MemberNumber) => boolean = () => false,
): ClusterOverview {
  const pair = pairOf(topology)
  const last = topology.rows.map((configs) => configs.at(-1)!)
  const leaders = countLeaders(last.map(({ leader }) => leader))
  const buckets = topology.buckets.filter((bucket) => !isDeleted(topology, bucket))
  const held = new Map<MemberNumber, number>()
  const copyingTo = new Set<MemberNumber>()
  const copiesWanted = Math.max(...topology.target.map((owners) => owners.length))
  const livingOf = (nodes: readonly MemberNumber[]) => nodes.filter((node) => isAlive(liveness, node)).length
  let [withoutLeader, withFewerCopies, fewestCopies] = [0, 0, copiesWanted]
  for (const [partition, { owners }] of last.entries()) {
    const hasCopy = pair !== undefined && !owners.includes(pair.copy) && isCopied(partition, pair.copy)
    const holders = hasCopy ? [...owners, pair.copy] : owners
    for (const holder of holders) held.set(holder, (held.get(holder) ?? 0) + 1)
    if (!hasLeader(topology.rows[partition]!, self, liveness, () => leads(partition))) withoutLeader++
    // Multi-master records move by themselves, and may arrive later than the strong ones.
    const claimed = topology.claim[partition]!
    const isBehind = buckets.length > 0 && livingOf(claimed) < livingOf(holders)
    const complete = isBehind ? claimed : holders
    const copies = livingOf(complete)
    if (copies >= copiesWanted) continue
    withFewerCopies++
    fewestCopies = Math.min(fewestCopies, copies)
    for (const member of copies === 0 ? [] : topology.target[partition]!)
      if (!complete.includes(member) && isAlive(liveness, member)) copyingTo.add(member)
  }
  const members = topology.members
    .filter(({ state }) => state !== 'removed')
    .map(({ number, host, zone, address, state }) => ({
      number,
      host,
      zone,
      address,
      state: number === pair?.copy && !copyingTo.has(number) ? 'up' : state,
      deadForMs: liveness.deadForMs(number),
      ...unfitReasonsOf(liveness, number),
      ...(isAlive(liveness, number) && liveness.fitness?.isWarming(number) && { isWarming: true }),
      leads: leaders.get(number) ?? 0,
      holds: held.get(number) ?? 0,
    }))
  const tolerated = quorumTolerance(topology, buckets, liveness)
  return {
    self,
    members,
    partitions: topology.partitions,
    withoutLeader,
    replicas: topology.settings.replicas,
    voters: topology.etcd === undefined ? topology.voters : [],
    copiesWanted,
    withFewerCopies,
    fewestCopies,
    copyingTo: [...copyingTo].sort((a, b) => a - b),
    spareNodes: tolerated.nodes,
    spareMachines: tolerated.machines,
    spareZones: tolerated.zones,
    ...(pair && { pair }),
    ...(topology.etcd !== undefined && { etcd: topology.etcd }),
  }
}

/** The failures after which every quorum still has enough members that are alive and fit. */
function quorumTolerance(topology: Topology, buckets: readonly Bucket[], liveness: LivenessView): Tolerance {
  const { members, rows, claim, moves, voters, etcd } = topology
  const fit = members.filter(({ number }) => isAlive(liveness, number) && isFit(liveness.fitness, number))
  const seen = new Set<string>()
  let tolerance: Tolerance = { nodes: fit.length, machines: fit.length, zones: fit.length }
  const need = (numbers: readonly MemberNumber[], needed: number): void => {
    // Many partitions have the same owners.
    const quorum = `${needed} of ${numbers}`
    if (seen.has(quorum)) return
    seen.add(quorum)
    const usable = fit.filter(({ number }) => numbers.includes(number))
    tolerance = lowerTolerance(tolerance, toleranceOf(usable, needed))
  }
  // A majority of the voters appoints new leaders.
  if (etcd === undefined) need(voters, majorityOf(voters))
  // A change of owners that is not settled may be undone, so the earlier rows count too.
  for (const { owners } of rows.flat()) need(owners, majorityOf(owners))
  // While the replication factor is lowered, the surplus owners may be gone at any moment.
  for (const [partition, wanted] of desiredReplicas(topology).entries())
    if (wanted.length < (rows[partition]?.at(-1)?.owners.length ?? 0)) need(wanted, majorityOf(wanted))
  // During a move, writes need a quorum of the old and of the new owners.
  for (const owners of buckets.length === 0 ? [] : [...claim, ...moves.map(({ to }) => to)])
    for (const { n, r, w } of buckets) need(owners.slice(0, n), Math.max(r, w))
  return tolerance
}

function unfitReasonsOf(liveness: LivenessView, member: MemberNumber): Pick<MemberOverview, 'unfitReasons'> {
  const unfitReasons = liveness.fitness
    ?.reasonsOf(member)
    .filter((each) => isAlive(liveness, member) || each === 'crash-loop')
  return unfitReasons?.length ? { unfitReasons } : {}
}

/** A status is up to a second old. That of a member which has returned in time no longer counts. */
export function withRecopy(member: MemberOverview, statuses: readonly RecopyStatus[]): MemberOverview {
  const status = statuses.find((each) => each.member === member.number)
  if (status === undefined || (member.deadForMs === undefined && !member.unfitReasons && member.state !== 'out'))
    return member
  const { member: _, ...recopy } = status
  return { ...member, recopy }
}

/** A planned change of leaders is too short to count. */
function hasLeader(
  configs: PartitionConfigs,
  self: MemberNumber,
  liveness: LivenessView,
  leads: () => boolean,
): boolean {
  const [before, last] = [configs.at(-2), configs.at(-1)!]
  if (!isAvailable(liveness, last)) return false
  if (last.leader === self ? leads() : last.settled) return true
  const isPlanned =
    before !== undefined && isAvailable(liveness, before) && !(before.leader === self && last.leader === self)
  return !last.settled && isPlanned
}
