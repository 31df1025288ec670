import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { firstPlacement } from './copyset-policy.js'
import { balanceLeaders, countLeaders, leastLoaded } from './leader-policy.js'
import { preferredLeaders } from './preferred-leaders.js'

/**
 * A predicted value, such as the partitions' leaders, at two stages of an outage: right after failover, and after
 * leader balancing.
 */
export interface Takeover<T> {
  /** The value right after failover, when the dead members' partitions have new leaders. */
  readonly atFailover: T
  /** The value after leader balancing. It holds for the rest of the outage. */
  readonly balanced: T
}

/**
 * Predicts the leaders that `nextConfigSteps` chooses after the `dead` members fail. Every partition must have a live
 * replica.
 */
export function leadersWithout(
  claim: Claim,
  leaders: readonly MemberNumber[],
  dead: readonly MemberNumber[],
): Takeover<MemberNumber[]> {
  const living = claim.map((replicas) => replicas.filter((replica) => !dead.includes(replica)).sort((a, b) => a - b))
  const counts = countLeaders(leaders)
  const atFailover = leaders.map((leader, partition) => {
    if (!dead.includes(leader)) return leader
    const successor = leastLoaded(claim[partition]!, living[partition]!, counts)
    counts.set(successor, (counts.get(successor) ?? 0) + 1)
    return successor
  })
  const balanced = [...atFailover]
  for (;;) {
    const transfers = balanceLeaders(balanced, living, leaders)
    if (transfers.length === 0) return { atFailover, balanced }
    for (const { partition, to } of transfers) balanced[partition] = to
  }
}

/**
 * Returns how many partitions the busiest surviving node leads during an outage, as a multiple of the average per node
 * before the outage.
 *
 * As many machines fail as the replication factor tolerates, and they are adjacent on the copyset ring. Assumes equal
 * machines and no zones. With fewer machines than replicas, the result is 1.
 */
export function takeoverFactor(
  machines: number,
  nodesPerMachine: number,
  partitions = 1024,
  replicas = 3,
): Takeover<number> {
  if (machines < replicas) return { atFailover: 1, balanced: 1 }
  const members = Array.from({ length: machines * nodesPerMachine }, (_, i) => ({
    number: i + 1,
    id: `${i}`,
    host: `${i % machines}`,
    zone: '',
  }))
  const { circle, target } = firstPlacement(members, partitions, replicas)
  const start = circle.indexOf(1)
  const hosts = new Set([...circle.slice(start), ...circle.slice(0, start)].map((number) => members[number - 1]!.host))
  const deadHosts = [...hosts].slice(0, replicas >> 1)
  const dead = members.filter(({ host }) => deadHosts.includes(host)).map(({ number }) => number)
  const { atFailover, balanced } = leadersWithout(target, preferredLeaders(target, circle), dead)
  const factorOf = (leaders: readonly MemberNumber[]): number =>
    (Math.max(...countLeaders(leaders).values()) * members.length) / partitions
  return { atFailover: factorOf(atFailover), balanced: factorOf(balanced) }
}
