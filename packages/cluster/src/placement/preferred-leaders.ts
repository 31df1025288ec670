import { type Claim, copysetKey } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { groupsBy } from './quota-policy.js'

/**
 * Whether placement should assign each partition a preferred leader, so that each node replicates with as few peers as
 * possible. That gains nothing with one replica, or if every member has every partition.
 */
export const hasPreferredLeaders = (claim: Claim, copysetRing: readonly MemberNumber[]): boolean =>
  claim[0]!.length > 1 && copysetRing.length > claim[0]!.length

/** The partitions of one copyset, grouped by leader. */
type PartitionsByLeader = ReadonlyMap<MemberNumber, number[]>

/**
 * Returns the preferred leader of each partition: the middle replica of its copyset, whose followers are its neighbours
 * on the copyset ring. Another replica is chosen only where that evens out the number of partitions that members lead.
 */
export function preferredLeaders(claim: Claim, copysetRing: readonly MemberNumber[]): MemberNumber[] {
  const counts = new Map<MemberNumber, number>()
  for (const replicas of claim) for (const replica of replicas) counts.set(replica, 0)
  const positions = new Map(
    copysetRing.filter((member) => counts.has(member)).map((member, position) => [member, position]),
  )
  const distance = (a: MemberNumber, b: MemberNumber): number => {
    const ahead = ((positions.get(b) ?? 0) - (positions.get(a) ?? 0) + positions.size) % positions.size
    // A copyset with an even number of replicas has two equally central ones. Adding 1/32 breaks that tie consistently,
    // by making one direction around the ring slightly longer.
    return Math.min(ahead, positions.size - ahead + 1 / 32)
  }
  const count = (member: MemberNumber): number => counts.get(member)!
  const leaders = claim.map(() => 0)
  const appoint = (byLeader: PartitionsByLeader, partition: number, leader: MemberNumber): void => {
    byLeader.get(leader)!.push(partition)
    leaders[partition] = leader
    counts.set(leader, count(leader) + 1)
  }
  const copysets = new Map(counts.keys().map((member): [MemberNumber, PartitionsByLeader[]] => [member, []]))
  for (const partitions of groupsBy([...claim.keys()], (partition) => copysetKey(claim[partition]!))) {
    const replicas = claim[partitions[0]!]!
    const byLeader: PartitionsByLeader = new Map(replicas.map((replica) => [replica, []]))
    for (const replica of replicas) copysets.get(replica)!.push(byLeader)
    const totalDistance = (leader: MemberNumber): number =>
      replicas.reduce((sum, replica) => sum + distance(leader, replica), 0)
    const middle = replicas.reduce((best, each) => (totalDistance(each) < totalDistance(best) ? each : best))
    for (const partition of partitions) appoint(byLeader, partition, middle)
  }
  const open = new Set(counts.keys())
  /**
   * Makes the member `start` lead one partition fewer. It finds the shortest chain of leadership transfers that ends at
   * a member that leads at least two fewer partitions than `start`. If there is no such chain, balancing skips all
   * members that the search reached from then on (they leave `open`).
   */
  const shiftLeadership = (start: MemberNumber): void => {
    const via = new Map<MemberNumber, { from: MemberNumber; byLeader: PartitionsByLeader } | undefined>([
      [start, undefined],
    ])
    for (const member of via.keys()) {
      if (count(member) < count(start) - 1) {
        for (let to = member; to !== start; to = via.get(to)!.from) {
          const { from, byLeader } = via.get(to)!
          counts.set(from, count(from) - 1)
          appoint(byLeader, byLeader.get(from)!.pop()!, to)
        }
        return
      }
      for (const byLeader of copysets.get(member)!)
        if (byLeader.get(member)!.length > 0)
          for (const replica of byLeader.keys())
            if (!via.has(replica) && open.has(replica)) via.set(replica, { from: member, byLeader })
    }
    for (const member of via.keys()) open.delete(member)
  }
  while (open.size > 0) shiftLeadership([...open].reduce((most, each) => (count(each) > count(most) ? each : most)))
  return leaders
}
