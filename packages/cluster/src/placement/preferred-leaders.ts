import { type Claim, copysetKey } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { groupsBy } from './quota-policy.js'

/** Where every member owns every partition, the choice of leaders does not affect the number of peers. */
export const hasPreferredLeaders = (claim: Claim, circle: readonly MemberNumber[]): boolean =>
  claim[0]!.length > 1 && circle.length > claim[0]!.length

/** The partitions of one copyset, by the owner that leads them. */
type Led = ReadonlyMap<MemberNumber, number[]>

/**
 * Who should lead each partition: the owner in the middle of its copyset, whose followers are its neighbours on the
 * circle. Other owners lead only as far as that makes the numbers of leaderships more even.
 */
export function preferredLeaders(claim: Claim, circle: readonly MemberNumber[]): MemberNumber[] {
  const counts = new Map<MemberNumber, number>()
  for (const owners of claim) for (const owner of owners) counts.set(owner, 0)
  const places = new Map(circle.filter((member) => counts.has(member)).map((member, place) => [member, place]))
  const distance = (a: MemberNumber, b: MemberNumber): number => {
    const ahead = ((places.get(b) ?? 0) - (places.get(a) ?? 0) + places.size) % places.size
    // The fraction makes all copysets of an even size choose the same one of their two middle owners.
    return Math.min(ahead, places.size - ahead + 1 / 32)
  }
  const count = (member: MemberNumber): number => counts.get(member)!
  const leaders = claim.map(() => 0)
  const appoint = (led: Led, partition: number, leader: MemberNumber): void => {
    led.get(leader)!.push(partition)
    leaders[partition] = leader
    counts.set(leader, count(leader) + 1)
  }
  const copysets = new Map([...counts.keys()].map((member): [MemberNumber, Led[]] => [member, []]))
  for (const partitions of groupsBy([...claim.keys()], (partition) => copysetKey(claim[partition]!))) {
    const owners = claim[partitions[0]!]!
    const led: Led = new Map(owners.map((owner) => [owner, []]))
    for (const owner of owners) copysets.get(owner)!.push(led)
    const reach = (leader: MemberNumber): number => owners.reduce((sum, owner) => sum + distance(leader, owner), 0)
    const middle = owners.reduce((best, each) => (reach(each) < reach(best) ? each : best))
    for (const partition of partitions) appoint(led, partition, middle)
  }
  const open = new Set(counts.keys())
  /** Passes a leadership along the shortest chain from `start` to a member that leads at least two fewer. */
  const passOn = (start: MemberNumber): void => {
    const via = new Map<MemberNumber, { from: MemberNumber; led: Led } | undefined>([[start, undefined]])
    for (const member of via.keys()) {
      if (count(member) < count(start) - 1) {
        for (let to = member; to !== start; to = via.get(to)!.from) {
          const { from, led } = via.get(to)!
          counts.set(from, count(from) - 1)
          appoint(led, led.get(from)!.pop()!, to)
        }
        return
      }
      for (const led of copysets.get(member)!)
        if (led.get(member)!.length > 0)
          for (const owner of led.keys()) if (!via.has(owner) && open.has(owner)) via.set(owner, { from: member, led })
    }
    for (const member of via.keys()) open.delete(member)
  }
  while (open.size > 0) passOn([...open].reduce((most, each) => (count(each) > count(most) ? each : most)))
  return leaders
}
