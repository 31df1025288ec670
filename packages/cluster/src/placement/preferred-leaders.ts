import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'

/** Where every member owns every partition, the choice of leaders does not affect the number of peers. */
export const hasPreferredLeaders = (claim: Claim, circle: readonly MemberNumber[]): boolean =>
  claim[0]!.length > 1 && circle.length > claim[0]!.length

/**
 * Who should lead each partition: the owner in the middle of its copyset, whose followers are its neighbours on the
 * circle. Other owners lead only as far as that makes the numbers of leaderships more even.
 */
export function preferredLeaders(claim: Claim, circle: readonly MemberNumber[]): MemberNumber[] {
  const led = new Map<MemberNumber, Set<number>>()
  for (const owners of claim) for (const owner of owners) if (!led.has(owner)) led.set(owner, new Set())
  const places = new Map(circle.filter((member) => led.has(member)).map((member, place) => [member, place]))
  const distance = (a: MemberNumber, b: MemberNumber): number => {
    const steps = Math.abs((places.get(a) ?? 0) - (places.get(b) ?? 0))
    return Math.min(steps, places.size - steps)
  }
  const count = (member: MemberNumber): number => led.get(member)!.size
  const leaders = claim.map((owners, partition) => {
    const reach = (leader: MemberNumber): number => owners.reduce((sum, owner) => sum + distance(leader, owner), 0)
    const leader = owners.reduce((best, each) =>
      (reach(each) - reach(best) || count(each) - count(best)) < 0 ? each : best,
    )
    led.get(leader)!.add(partition)
    return leader
  })
  /** Passes leaderships along the shortest chain from `start` to a member that leads at least two fewer. */
  const passOn = (start: MemberNumber, stuck: Set<MemberNumber>): void => {
    const via = new Map<MemberNumber, number>([[start, -1]])
    for (const member of via.keys()) {
      if (count(member) < count(start) - 1) {
        for (let to = member; to !== start; ) {
          const partition = via.get(to)!
          const from = leaders[partition]!
          led.get(from)!.delete(partition)
          led.get(to)!.add(partition)
          leaders[partition] = to
          to = from
        }
        return
      }
      for (const partition of led.get(member)!)
        for (const owner of claim[partition]!) if (!via.has(owner) && !stuck.has(owner)) via.set(owner, partition)
    }
    for (const member of via.keys()) stuck.add(member)
  }
  for (const stuck = new Set<MemberNumber>(); stuck.size < led.size; ) {
    const open = [...led.keys()].filter((member) => !stuck.has(member))
    passOn(
      open.reduce((most, each) => (count(each) > count(most) ? each : most)),
      stuck,
    )
  }
  return leaders
}
