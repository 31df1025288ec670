import type { MemberNumber } from '../port/identity.js'

export interface HandOver {
  readonly partition: number
  readonly to: MemberNumber
}

/**
 * The next changes of leaders, at most `most`, after which members lead more equal numbers of partitions. `candidates`:
 * who may lead each partition instead of its present leader.
 *
 * Each change goes to a member that leads at least two partitions less. So there is an end, and no way back.
 */
export function evenLeaders(
  leaders: readonly MemberNumber[],
  candidates: readonly (readonly MemberNumber[])[],
  most: number,
): HandOver[] {
  const now = [...leaders]
  const counts = countLeaders(leaders)
  const count = (member: MemberNumber) => counts.get(member) ?? 0
  const changes: HandOver[] = []
  while (changes.length < most) {
    let best: HandOver | undefined
    let gain = 1
    for (const [partition, members] of candidates.entries())
      for (const to of members) {
        const difference = count(now[partition]!) - count(to)
        if (difference <= gain) continue
        gain = difference
        best = { partition, to }
      }
    if (best === undefined) break
    const from = now[best.partition]!
    counts.set(from, count(from) - 1).set(best.to, count(best.to) + 1)
    now[best.partition] = best.to
    changes.push(best)
  }
  return changes
}

/** How many partitions each member leads. Members that lead none are absent. */
export function countLeaders(leaders: readonly MemberNumber[]): Map<MemberNumber, number> {
  const counts = new Map<MemberNumber, number>()
  for (const leader of leaders) counts.set(leader, (counts.get(leader) ?? 0) + 1)
  return counts
}
