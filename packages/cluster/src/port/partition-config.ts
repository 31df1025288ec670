import type { MemberNumber } from './identity.js'

/**
 * Who leads and who owns a strong partition during one term. The topology holds these rows. A row never changes, except
 * that it becomes settled: each change of leader or owners is a new row with the next term.
 */
export interface PartitionConfig {
  readonly term: number
  readonly leader: MemberNumber
  readonly owners: readonly MemberNumber[]
  /** The leader has committed the first entry of this term. */
  readonly settled: boolean
}

/** The rows of a partition from the last settled one on, by term. */
export type PartitionConfigs = readonly PartitionConfig[]

/** Of one partition. */
export const sameConfigs = (a: PartitionConfigs, b: PartitionConfigs): boolean =>
  a.length === b.length && a.every(({ term, settled }, i) => term === b[i]!.term && settled === b[i]!.settled)

export const majorityOf = (replicas: readonly MemberNumber[]): number => (replicas.length >> 1) + 1

export const keepsMajority = (members: readonly MemberNumber[], lost: readonly MemberNumber[]): boolean =>
  members.filter((member) => !lost.includes(member)).length >= majorityOf(members)

/** Whether any row of any partition names the member. */
export const isReplicaOfAny = (partitions: readonly PartitionConfigs[], member: MemberNumber): boolean =>
  partitions.some((configs) => isReplicaIn(configs, member))

export function isReplicaIn(configs: PartitionConfigs, member: MemberNumber): boolean {
  for (let i = 0; i < configs.length; i++) if (configs[i]!.owners.includes(member)) return true
  return false
}

/** The highest number that a majority of the owners has reached. */
export function reachedByMajority(
  replicas: readonly MemberNumber[],
  reachedBy: (replica: MemberNumber) => number,
): number {
  if (replicas.length === 1) return reachedBy(replicas[0]!)
  if (replicas.length !== 3) return replicas.map(reachedBy).sort((a, b) => (a > b ? -1 : 1))[majorityOf(replicas) - 1]!
  // Each write needs this, so the usual cases make no list.
  const a = reachedBy(replicas[0]!)
  const b = reachedBy(replicas[1]!)
  return Math.max(Math.min(a, b), Math.min(Math.max(a, b), reachedBy(replicas[2]!)))
}

/** The rows whose leaders may have acknowledged a write: the last settled one before `term`, and all since. */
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
 * Whether these may be the owners of the next row: they differ by at most one from the owners of every row since the last
 * settled one. Then a majority of them includes an owner of each majority that may have taken a write, and the way back
 * stays open: a new owner that dies at once does not block the partition.
 */
export function isValidNextReplicaSet(configs: PartitionConfigs, replicas: readonly MemberNumber[]): boolean {
  const settled = configs.findLastIndex((config) => config.settled)
  return configs.slice(Math.max(settled, 0)).every((config) => difference(config.owners, replicas) <= 1)
}

function difference(a: readonly MemberNumber[], b: readonly MemberNumber[]): number {
  return a.filter((replica) => !b.includes(replica)).length + b.filter((replica) => !a.includes(replica)).length
}
