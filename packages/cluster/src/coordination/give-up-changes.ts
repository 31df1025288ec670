import type { MemberNumber } from '../port/identity.js'
import { keepsMajority, type PartitionConfig } from '../port/partition-config.js'
import type { PartitionCopy } from '../port/partition-copy.js'
import { isDeparting, type Topology } from '../port/topology.js'
import { ChangeRefusal } from './change-outcome.js'
import { forceClaim } from './forced-claim.js'
import { restoreShares, retarget } from './member-changes.js'
import { ascending } from './partition-config-changes.js'

/**
 * Forced reconfiguration: the cluster continues without lost members, even where they were a majority. This may lose
 * acknowledged writes. It is safe only after the steps in docs/internals/cluster/topology.md, which fence the lost
 * members at every survivor.
 */
export interface GiveUp {
  readonly type: 'giveUp'
  readonly members: readonly MemberNumber[]
  /** The status of each partition replica on the surviving members. */
  readonly copies: readonly PartitionCopy[]
}

/** A strong partition that cannot recover without a forced reconfiguration. */
export interface BlockedPartition {
  readonly partition: number
  /**
   * The surviving replica with the most up-to-date data, preferring undamaged ones (see `bestFirst`). `undefined` if no
   * data survives.
   */
  readonly best: PartitionCopy | undefined
  /** The highest term that a survivor knows of. */
  readonly term: number
}

const without = (members: readonly MemberNumber[], lost: readonly MemberNumber[]) =>
  members.filter((member) => !lost.includes(member))

export const survivorsOf = ({ members }: Topology, lost: readonly MemberNumber[]): MemberNumber[] =>
  members.filter(({ number, state }) => state !== 'removed' && !lost.includes(number)).map(({ number }) => number)

/**
 * Returns the sets of members that replace `voters` when the cluster is forced to continue without the `lost` members.
 * The Paxos proposer needs a majority of every returned set.
 *
 * If a majority of `voters` survives, the only set is `voters`. Otherwise there is a one-member set for each surviving
 * member. All survivors must then respond, so the proposer finds every value that any of them has accepted.
 */
export function votersWithout(topology: Topology, voters: readonly MemberNumber[], lost: readonly MemberNumber[]) {
  return keepsMajority(voters, lost) ? [voters] : survivorsOf(topology, lost).map((member) => [member])
}

export function blockedPartitions(topology: Topology, { members: lost, copies }: GiveUp): BlockedPartition[] {
  const byPartition = topology.rows.map((): PartitionCopy[] => [])
  for (const copy of copies) byPartition[copy.partition]!.push(copy)
  return topology.rows.flatMap((configs, partition) => {
    const surviving = byPartition[partition]!
    const hasLeader = surviving.some(({ leads }) => leads)
    const withoutIntactLog = hasLeader ? [] : surviving.filter(({ whole }) => !whole).map(({ member }) => member)
    // A partition configuration is blocked if a new leader would have to wait for a lost replica before it can serve
    // (rule 13 in docs/internals/cluster/strong.md).
    const isBlocked = ({ owners }: PartitionConfig) =>
      owners.some((replica) => lost.includes(replica)) && !keepsMajority(owners, [...lost, ...withoutIntactLog])
    // A survivor can have a higher term than the topology, if that term came from a newer topology that only the lost
    // members know.
    const term = Math.max(configs.at(-1)!.term, ...surviving.map((copy) => copy.term))
    if (!configs.some(isBlocked) && term === configs.at(-1)!.term) return []
    const [best] = surviving.filter(({ last, damaged }) => last.number > 0 || damaged).sort(bestFirst)
    return [{ partition, best, term }]
  })
}

/**
 * Sorts replicas best first: undamaged ones, then by highest last term, then by longest journal (rule 14 in
 * docs/internals/cluster/strong.md).
 */
const bestFirst = (a: PartitionCopy, b: PartitionCopy) =>
  Number(a.damaged) - Number(b.damaged) || b.last.term - a.last.term || b.last.number - a.last.number

export function giveUpRefusal({ members }: Topology, lost: readonly MemberNumber[]): string | undefined {
  const hasEligibleMember = members.some((each) => !lost.includes(each.number) && !isDeparting(each))
  return hasEligibleMember ? undefined : 'no node would be left to store the partitions'
}

/**
 * Marks the lost members as `leaving`, and forces a new replica configuration on each partition that cannot recover
 * without them. Other partitions lose no data: ordinary reconfiguration replaces their lost replicas.
 */
export function giveUp(topology: Topology, change: GiveUp): Topology {
  const lost = change.members
  const refusal = giveUpRefusal(topology, lost)
  if (refusal !== undefined) throw new ChangeRefusal('CASKADE_LAST_MEMBER', refusal)
  const members = topology.members.map((each) =>
    lost.includes(each.number) && each.state !== 'removed' ? { ...each, state: 'leaving' as const } : each,
  )
  const out = members.filter(({ state }) => state === 'out').map(({ number }) => number)
  const next = out.length > 0 ? restoreShares({ ...topology, members }, out) : retarget({ ...topology, members })
  const rows = [...next.rows]
  for (const blocked of blockedPartitions(next, change)) rows[blocked.partition] = [firstConfig(next, blocked, lost)]
  return forceClaim({ ...next, rows }, lost)
}

/**
 * Returns the forced configuration of a partition that cannot recover without its lost replicas. It replaces all
 * earlier configurations, so its leader waits for no lost replica.
 */
function firstConfig(
  { rows, target }: Topology,
  { partition, best, term }: BlockedPartition,
  lost: readonly MemberNumber[],
): PartitionConfig {
  const leader = best?.member ?? target[partition]![0]!
  const before = rows[partition]!.flatMap(({ owners }) => without(owners, lost))
  return { term: term + 1, leader, owners: ascending([...new Set([leader, ...before])]), settled: false }
}
