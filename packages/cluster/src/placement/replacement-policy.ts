import { type Claim, copysetKey, loadsOf } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { holdersOf, holdsAllRecords, isPlaced, type Member, type Topology } from '../port/topology.js'
import { hostOf, spreadOf } from './quota-policy.js'

/** There is no living machine without a copy, or none in a zone that may have one more. */
export type NoPlace = 'machines' | 'zones'

/** More takers would share the copies more evenly, but each is one more peer for the surviving owners. */
const takersPerCopyset = 4

/**
 * The target without the member `gone`. Each of its copies goes to the member with the fewest that is not `avoided`, and no other copy moves.
 * A member that still has the partition is preferred, since it needs no copy. The new owner takes the place of the old one
 * in the list.
 */
export function targetWithout(
  topology: Topology,
  gone: MemberNumber,
  avoided: readonly MemberNumber[],
): Claim | NoPlace {
  const placed = topology.members.filter(isPlaced)
  const byNumber = new Map(placed.map((member) => [member.number, member]))
  const hosts = new Map(placed.map((member) => [member, hostOf(member)]))
  const takers = placed.filter(({ number }) => number !== gone && !avoided.includes(number))
  const { perZone } = spreadOf(placed, topology.settings.replicas)
  const loads = loadsOf(topology.target)
  const target = [...topology.target]
  const takersOf = new Map<string, Set<Member>>()
  for (const [partition, owners] of target.entries()) {
    if (!owners.includes(gone)) continue
    const others = owners.filter((owner) => owner !== gone).map((owner) => byNumber.get(owner)!)
    const apart = takers.filter((member) => others.every((other) => hosts.get(other) !== hosts.get(member)))
    const allowed = apart.filter(({ zone }) => others.filter((other) => other.zone === zone).length < perZone)
    if (allowed.length === 0) return apart.length === 0 ? 'machines' : 'zones'
    const holders = holdersOf(topology, partition)
    const cost = ({ number }: Member) => (holders.includes(number) ? -1 : (loads.get(number) ?? 0))
    const copyset = copysetKey(owners)
    const chosen = takersOf.get(copyset) ?? new Set()
    const taker = allowed
      .filter((each) => chosen.size < takersPerCopyset || chosen.has(each) || holders.includes(each.number))
      .reduce((best, each) => (cost(each) < cost(best) ? each : best))
    takersOf.set(copyset, chosen.add(taker))
    const { number } = taker
    loads.set(number, (loads.get(number) ?? 0) + 1)
    target[partition] = owners.with(owners.indexOf(gone), number)
  }
  return target
}

/**
 * For `retarget`: the target with the members `back` wherever they still have a partition, ahead of those who were to get
 * it. So a copy that is no longer needed is not completed.
 */
export function targetWithHeld(topology: Topology, back: readonly MemberNumber[]): Claim {
  return topology.target.map((wanted, partition) => {
    const returned = holdersOf(topology, partition).filter((holder) => back.includes(holder))
    return [
      ...new Set([...wanted.filter((owner) => holdsAllRecords(topology, partition, owner)), ...returned, ...wanted]),
    ]
  })
}
