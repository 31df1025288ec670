import { bucketsInUse } from '../coordination/bucket-replicas.js'
import { desiredReplicas, type NodePair, pairOf } from '../coordination/two-nodes.js'
import { conditionalQuorum, responsesNeeded } from '../multi-master/replication/quorum.js'
import { lowerTolerance, type Tolerance, toleranceOf } from '../placement/failure-domains.js'
import { countLeaders } from '../placement/leader-policy.js'
import { isFit } from '../port/fitness.js'
import type { MemberNumber } from '../port/identity.js'
import { majorityOf, type PartitionConfigs } from '../port/partition-config.js'
import type { Bucket, Member, Topology } from '../port/topology.js'
import { type BucketOverview, bucketOverviews } from './bucket-overview.js'
import type { PausedMember } from './copy-pause.js'
import { isAlive, isAvailable, type LivenessView } from './partition-config-policy.js'
import type { RecopyStatus } from './recopy-policy.js'

export interface MemberOverview extends Pick<Member, 'number' | 'host' | 'zone' | 'address' | 'state'> {
  /** How long the member has been considered dead, in milliseconds, or `undefined` if it is alive. */
  readonly deadForMs: number | undefined
  /**
   * The health checks that the member fails. Absent if it passes all. For a dead member, only a crash loop is listed.
   */
  readonly unfitReasons?: readonly string[]
  /** Whether the member is still preloading its SSTables after startup. Absent if it has finished, or is dead. */
  readonly isWarming?: boolean
  /** Number of partitions whose appointed leader is this member. */
  readonly leads: number
  /** How many of those it does not serve, because it is dead or lacks a majority. Absent if it serves all. */
  readonly leaderless?: number
  /**
   * Number of partitions of which the member has a replica. A dead member's replicas count, because it keeps them on
   * disk.
   */
  readonly holds: number
  /**
   * The state of re-replicating this member's partitions. Present only for a member that is dead, in the state `out`,
   * or unable to store writes (see `Health.cannotStore`).
   */
  readonly recopy?: Omit<RecopyStatus, 'member'>
}

/** A summary of the cluster's members, replicas and fault tolerance, as seen by one member. */
export interface ClusterOverview {
  readonly self: MemberNumber
  /** All members except removed ones. */
  readonly members: readonly MemberOverview[]
  readonly partitions: number
  /** Number of partitions without a known live leader that serves commands. */
  readonly withoutLeader: number
  /** The replication factor. */
  readonly replicas: number
  /** The members that store the topology by consensus. Empty if etcd stores it. */
  readonly voters: readonly MemberNumber[]
  /** Number of replicas that each partition should have. Lower than `replicas` if the cluster has fewer members. */
  readonly copiesWanted: number
  /** Number of under-replicated partitions. `fewestCopies` is the lowest number of live replicas of any partition. */
  readonly withFewerCopies: number
  readonly fewestCopies: number
  /** The members that are receiving replicas of under-replicated partitions. */
  readonly copyingTo: readonly MemberNumber[]
  /** Number of arbitrary nodes that may fail now without making any partition unavailable. */
  readonly spareNodes: number
  /**
   * Number of entire machines (or, in `spareZones`, zones) that may fail now without making any partition unavailable.
   */
  readonly spareMachines: number
  readonly spareZones: number
  /** The multi-master buckets. Absent if there are none. */
  readonly buckets?: readonly BucketOverview[]
  /** In a two-node cluster: which node votes, and which node only keeps a non-voting replica. */
  readonly pair?: NodePair
  /** The members that have paused the copies of partitions to their disks. Absent if there are none. */
  readonly pausedCopies?: PausedMember[]
  /** Name of the etcd that stores the topology, if any. See `Topology.etcd`. */
  readonly etcd?: string
  /** Why this node currently cannot use etcd. */
  readonly etcdProblem?: string
}

/**
 * Summarizes the cluster from this member's topology and failure detector. `leads` returns whether this member already
 * serves a partition of which it is the appointed leader. `isCopied` returns whether a learner has all records of a
 * partition.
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
  const buckets = bucketsInUse(topology)
  const held = new Map<MemberNumber, number>()
  const copyingTo = new Set<MemberNumber>()
  const copiesWanted = Math.max(...topology.target.map((owners) => owners.length))
  const livingOf = (nodes: readonly MemberNumber[]) => nodes.filter((node) => isAlive(liveness, node)).length
  const idleLeaders: MemberNumber[] = []
  let [withFewerCopies, fewestCopies] = [0, copiesWanted]
  for (const [partition, claimed] of topology.claim.entries()) {
    const owners = last[partition]?.owners ?? claimed
    const hasCopy = pair !== undefined && !owners.includes(pair.copy) && isCopied(partition, pair.copy)
    const holders = hasCopy ? [...owners, pair.copy] : owners
    for (const holder of holders) held.set(holder, (held.get(holder) ?? 0) + 1)
    const configs = topology.rows[partition]
    if (configs !== undefined && !hasLeader(configs, self, liveness, () => leads(partition)))
      idleLeaders.push(last[partition]!.leader)
    // A partition's multi-master records move separately from its strongly consistent records, and may reach a new
    // replica later.
    const isBehind = buckets.length > 0 && livingOf(claimed) < livingOf(holders)
    const complete = isBehind ? claimed : holders
    const copies = livingOf(complete)
    if (copies >= copiesWanted) continue
    withFewerCopies++
    fewestCopies = Math.min(fewestCopies, copies)
    for (const member of copies === 0 ? [] : topology.target[partition]!)
      if (!complete.includes(member) && isAlive(liveness, member)) copyingTo.add(member)
  }
  const leaderless = countLeaders(idleLeaders)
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
      ...(leaderless.has(number) && { leaderless: leaderless.get(number)! }),
      holds: held.get(number) ?? 0,
    }))
  const dead = members.filter(({ deadForMs }) => deadForMs !== undefined).map(({ number }) => number)
  const tolerated = quorumTolerance(topology, buckets, liveness)
  return {
    self,
    members,
    partitions: topology.partitions,
    withoutLeader: idleLeaders.length,
    replicas: topology.settings.replicas,
    voters: topology.etcd === undefined ? topology.voters : [],
    copiesWanted,
    withFewerCopies,
    fewestCopies,
    copyingTo: [...copyingTo].sort((a, b) => a - b),
    spareNodes: tolerated.nodes,
    spareMachines: tolerated.machines,
    spareZones: tolerated.zones,
    ...(buckets.length > 0 && { buckets: bucketOverviews(topology, dead) }),
    ...(pair && { pair }),
    ...(topology.etcd !== undefined && { etcd: topology.etcd }),
  }
}

/**
 * Returns how many nodes, machines or zones may fail while every quorum keeps enough members that are alive and pass
 * their health checks.
 */
function quorumTolerance(topology: Topology, buckets: readonly Bucket[], liveness: LivenessView): Tolerance {
  const { members, rows, claim, moves, voters, etcd } = topology
  const fit = members.filter(({ number }) => isAlive(liveness, number) && isFit(liveness.fitness, number))
  const seen = new Set<string>()
  let tolerance: Tolerance = { nodes: fit.length, machines: fit.length, zones: fit.length }
  const need = (numbers: readonly MemberNumber[], needed: number): void => {
    // Many partitions have the same replicas, so evaluate each distinct quorum only once.
    const quorum = `${needed} of ${numbers}`
    if (seen.has(quorum)) return
    seen.add(quorum)
    const usable = fit.filter(({ number }) => numbers.includes(number))
    tolerance = lowerTolerance(tolerance, toleranceOf(usable, needed))
  }
  // Failover needs a majority of the topology's voters, because they appoint the new leaders.
  if (etcd === undefined) need(voters, majorityOf(voters))
  // Check the quorums of every configuration that the topology keeps for a partition, not only the latest. A replica
  // change may be rolled back until it is committed (`settled`).
  for (const { owners } of rows.flat()) need(owners, majorityOf(owners))
  // While the replication factor is being lowered, the surplus replicas may be removed at any moment, so the remaining
  // replicas need a majority by themselves.
  for (const [partition, wanted] of desiredReplicas(topology).entries())
    if (wanted.length < (rows[partition]?.at(-1)?.owners.length ?? 0)) need(wanted, majorityOf(wanted))
  // During a move, a multi-master write needs a quorum of both the old and the new replicas. Conditional writes need
  // a majority, however small the bucket's quorums are.
  for (const owners of buckets.length === 0 ? [] : [...claim, ...moves.map(({ to }) => to)])
    for (const bucket of buckets)
      need(owners.slice(0, bucket.n), Math.max(responsesNeeded(bucket), bucket.w, conditionalQuorum(bucket)))
  return tolerance
}

function unfitReasonsOf(liveness: LivenessView, member: MemberNumber): Pick<MemberOverview, 'unfitReasons'> {
  const unfitReasons = liveness.fitness
    ?.reasonsOf(member)
    .filter((each) => isAlive(liveness, member) || each === 'crash-loop')
  return unfitReasons?.length ? { unfitReasons } : {}
}

/**
 * Adds the member's re-replication status to its overview. A status can be up to a second old, so it is ignored for a
 * member that is healthy again and is not in the state `out`.
 */
export function withRecopy(member: MemberOverview, statuses: readonly RecopyStatus[]): MemberOverview {
  const status = statuses.find((each) => each.member === member.number)
  if (status === undefined || (member.deadForMs === undefined && !member.unfitReasons && member.state !== 'out'))
    return member
  const { member: _, ...recopy } = status
  return { ...member, recopy }
}

/**
 * Whether the partition counts as having a serving leader. The short pause of a planned leadership transfer is ignored.
 */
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
