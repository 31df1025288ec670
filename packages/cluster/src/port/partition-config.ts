import type { MemberNumber } from './identity.js'

/**
 * The leader and replicas of a strong partition during one term, as stored in the topology. Only `settled` ever
 * changes, once the term's first entry is committed. Each change of leader or replicas adds a configuration with the
 * next term (rule 1 of docs/internals/cluster/strong.md).
 */
export interface PartitionConfig {
  readonly term: number
  readonly leader: MemberNumber
  /** The voting replicas. Learners are not listed. */
  readonly owners: readonly MemberNumber[]
  /** Whether the leader has committed the first entry of this term. */
  readonly settled: boolean
}

/**
 * A partition's configurations, ordered by term: the last one whose first entry is known to be committed (`settled`),
 * and all later ones.
 */
export type PartitionConfigs = readonly PartitionConfig[]

/**
 * Whether two configuration lists of the same partition are equal. Comparing `term` and `settled` (whether the term's
 * first entry is committed) is enough, because a term's leader and replicas never change.
 */
export const sameConfigs = (a: PartitionConfigs, b: PartitionConfigs): boolean =>
  a.length === b.length && a.every(({ term, settled }, i) => term === b[i]!.term && settled === b[i]!.settled)

export const majorityOf = (replicas: readonly MemberNumber[]): number => (replicas.length >> 1) + 1

export const keepsMajority = (members: readonly MemberNumber[], lost: readonly MemberNumber[]): boolean =>
  members.filter((member) => !lost.includes(member)).length >= majorityOf(members)

/** Whether the member is a replica in any configuration of any partition. */
export const isReplicaOfAny = (partitions: readonly PartitionConfigs[], member: MemberNumber): boolean =>
  partitions.some((configs) => isReplicaIn(configs, member))

export function isReplicaIn(configs: PartitionConfigs, member: MemberNumber): boolean {
  for (let i = 0; i < configs.length; i++) if (configs[i]!.owners.includes(member)) return true
  return false
}

/**
 * Returns the highest value of `reachedBy` that a majority of the replicas has reached, such as the quorum match index.
 */
export function reachedByMajority(
  replicas: readonly MemberNumber[],
  reachedBy: (replica: MemberNumber) => number,
): number {
  if (replicas.length === 1) return reachedBy(replicas[0]!)
  if (replicas.length !== 3) return replicas.map(reachedBy).sort((a, b) => (a > b ? -1 : 1))[majorityOf(replicas) - 1]!
  // This runs for every write, so the cases of one and three replicas avoid allocating an array.
  const a = reachedBy(replicas[0]!)
  const b = reachedBy(replicas[1]!)
  return Math.max(Math.min(a, b), Math.min(Math.max(a, b), reachedBy(replicas[2]!)))
}

/**
 * Returns the configurations whose leaders may have acknowledged a write. The list ends with the configuration of
 * `term`. It begins with the latest earlier one whose first log entry is committed (`settled`).
 */
export function activeConfigs(configs: PartitionConfigs, term: number): PartitionConfigs {
  const upToTerm = configs.filter((each) => each.term <= term)
  return upToTerm.slice(
    Math.max(
      upToTerm.findLastIndex((config) => config.settled && config.term < term),
      0,
    ),
  )
}

export const activeReplicas = (configs: PartitionConfigs, term: number): MemberNumber[] => [
  ...new Set(activeConfigs(configs, term).flatMap(({ owners }) => owners)),
]

/**
 * Whether `replicas` is a legal replica set for the next configuration: it must differ by at most one member from the
 * last committed (`settled`) configuration and from every later one. Its majorities then intersect every majority that
 * may have accepted a write. The change also stays reversible, so a new replica that dies immediately cannot block the
 * partition.
 */
export function isValidNextReplicaSet(configs: PartitionConfigs, replicas: readonly MemberNumber[]): boolean {
  const settled = configs.findLastIndex((config) => config.settled)
  return configs.slice(Math.max(settled, 0)).every((config) => difference(config.owners, replicas) <= 1)
}

function difference(a: readonly MemberNumber[], b: readonly MemberNumber[]): number {
  return a.filter((replica) => !b.includes(replica)).length + b.filter((replica) => !a.includes(replica)).length
}
