import type { MemberNumber } from '../port/identity.js'

export interface HandOver {
  readonly partition: number
  readonly to: MemberNumber
}

/**
 * The next changes of leaders, after which members lead more equal numbers of partitions. `candidates`:
 * who may lead each partition instead of its present leader.
 *
 * Each change goes to a member that leads at least two partitions less. So there is an end, and no way back.
 * A member that returns first gets the partitions that it led before, whose records its page cache may still have.
 */
export function evenLeaders(
  leaders: readonly MemberNumber[],
  candidates: readonly (readonly MemberNumber[])[],
  formerLeaders: readonly MemberNumber[] = [],
): HandOver[] {
  const counts = countLeaders(leaders)
  const count = (member: MemberNumber) => counts.get(member) ?? 0
  const ways = waysOf(leaders, candidates)
  const changes = new Map<number, HandOver>()
  const move = (partition: number, from: MemberNumber, to: MemberNumber): void => {
    counts.set(from, count(from) - 1).set(to, count(to) + 1)
    changes.set(partition, { partition, to })
  }
  for (const [partition, from] of leaders.entries()) {
    const to = formerLeaders[partition] ?? 0
    if (candidates[partition]!.includes(to) && count(from) - count(to) > 1) move(partition, from, to)
  }
  for (;;) {
    let best: Way | undefined
    let gain = 1
    for (const way of ways) {
      const difference = count(way.from) - count(way.to)
      if (difference <= gain || way.partitions.length === 0) continue
      gain = difference
      best = way
    }
    if (best === undefined) break
    const { from, to } = best
    const partition = best.partitions.shift()!
    if (!changes.has(partition)) move(partition, from, to)
  }
  return [...changes.values()]
}

/** The partitions that one member can hand over to another one. There are far fewer such pairs than partitions. */
interface Way {
  readonly from: MemberNumber
  readonly to: MemberNumber
  readonly partitions: number[]
}

function waysOf(leaders: readonly MemberNumber[], candidates: readonly (readonly MemberNumber[])[]): Way[] {
  const ways = new Map<MemberNumber, Map<MemberNumber, Way>>()
  for (const [partition, from] of leaders.entries()) {
    if (!ways.has(from)) ways.set(from, new Map())
    const own = ways.get(from)!
    for (const to of candidates[partition]!) {
      if (!own.has(to)) own.set(to, { from, to, partitions: [] })
      own.get(to)!.partitions.push(partition)
    }
  }
  return [...ways.values()].flatMap((own) => [...own.values()])
}

/** How many partitions each member leads. Members that lead none are absent. */
export function countLeaders(leaders: readonly MemberNumber[]): Map<MemberNumber, number> {
  const counts = new Map<MemberNumber, number>()
  for (const leader of leaders) counts.set(leader, (counts.get(leader) ?? 0) + 1)
  return counts
}

/** The successor among `members` that leads the fewest partitions. Members that remain owners are preferred. */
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
