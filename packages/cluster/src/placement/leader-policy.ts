import type { MemberNumber } from '../port/identity.js'

export interface LeaderTransfer {
  readonly partition: number
  readonly to: MemberNumber
}

/**
 * Plans leadership transfers that even out the number of partitions that each member leads. `candidates` lists, for
 * each partition, the members that may replace its current leader.
 *
 * Each transfer goes to a member that leads at least two fewer partitions, so balancing terminates and cannot
 * oscillate. Transfers to `formerLeaders` are planned first, because a returning member may still have its former
 * partitions in the page cache.
 */
export function balanceLeaders(
  leaders: readonly MemberNumber[],
  candidates: readonly (readonly MemberNumber[])[],
  formerLeaders: readonly MemberNumber[] = [],
): LeaderTransfer[] {
  const counts = countLeaders(leaders)
  const count = (member: MemberNumber) => counts.get(member) ?? 0
  const paths = transferPathsOf(leaders, candidates)
  const changes = new Map<number, LeaderTransfer>()
  const move = (partition: number, from: MemberNumber, to: MemberNumber): void => {
    counts.set(from, count(from) - 1).set(to, count(to) + 1)
    changes.set(partition, { partition, to })
  }
  for (const [partition, from] of leaders.entries()) {
    const to = formerLeaders[partition] ?? 0
    if (candidates[partition]!.includes(to) && count(from) - count(to) > 1) move(partition, from, to)
  }
  for (;;) {
    let best: TransferPath | undefined
    let gain = 1
    for (const path of paths) {
      const difference = count(path.from) - count(path.to)
      if (difference <= gain || path.partitions.length === 0) continue
      gain = difference
      best = path
    }
    if (best === undefined) break
    const { from, to } = best
    const partition = best.partitions.shift()!
    if (!changes.has(partition)) move(partition, from, to)
  }
  return [...changes.values()]
}

/**
 * The partitions whose leadership the member `from` can transfer to the member `to`. Partitions are grouped like this
 * because searching pairs of members is much faster than searching all partitions.
 */
interface TransferPath {
  readonly from: MemberNumber
  readonly to: MemberNumber
  readonly partitions: number[]
}

function transferPathsOf(
  leaders: readonly MemberNumber[],
  candidates: readonly (readonly MemberNumber[])[],
): TransferPath[] {
  const paths = new Map<MemberNumber, Map<MemberNumber, TransferPath>>()
  for (const [partition, from] of leaders.entries()) {
    if (!paths.has(from)) paths.set(from, new Map())
    const outgoing = paths.get(from)!
    for (const to of candidates[partition]!) {
      if (!outgoing.has(to)) outgoing.set(to, { from, to, partitions: [] })
      outgoing.get(to)!.partitions.push(partition)
    }
  }
  return [...paths.values()].flatMap((outgoing) => [...outgoing.values()])
}

/** Counts the partitions that each member leads. Members that lead none are omitted. */
export function countLeaders(leaders: readonly MemberNumber[]): Map<MemberNumber, number> {
  const counts = new Map<MemberNumber, number>()
  for (const leader of leaders) counts.set(leader, (counts.get(leader) ?? 0) + 1)
  return counts
}

/**
 * Picks the member of `members` that leads the fewest partitions. Members in `wanted`, which will remain replicas, are
 * preferred.
 */
export function leastLoaded(
  wanted: readonly MemberNumber[],
  members: readonly MemberNumber[],
  counts: ReadonlyMap<MemberNumber, number>,
): MemberNumber {
  const staying = members.filter((member) => wanted.includes(member))
  return (staying.length > 0 ? staying : members).reduce((best, each) =>
    (counts.get(each) ?? 0) < (counts.get(best) ?? 0) ? each : best,
  )
}
