import { type Claim, copysetKey, loadsOf } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { holdersOf, holdsAllRecords, isPlaced, type Member, type Topology } from '../port/topology.js'
import { hostOf, spreadLimitsOf } from './quota-policy.js'

/** There is no living machine without a copy, or none in a zone that may have one more. */
export type PlacementFailure = 'machines' | 'zones'

/** More takers would share the copies more evenly, but each is one more peer for the surviving owners. */
const recipientsPerCopyset = 4

/**
 * The target without the member `removed`. Each of its copies goes to the member with the fewest that is not `avoided`, and no other copy moves.
 * A member that still has the partition is preferred, since it needs no copy. The new owner takes the place of the old one
 * in the list.
 */
export function targetWithout(
  topology: Topology,
  removed: MemberNumber,
  avoided: readonly MemberNumber[],
): Claim | PlacementFailure {
  const placed = topology.members.filter(isPlaced)
  const byNumber = new Map(placed.map((member) => [member.number, member]))
  const hosts = new Map(placed.map((member) => [member, hostOf(member)]))
  const recipients = placed.filter(({ number }) => number !== removed && !avoided.includes(number))
  const { perZone } = spreadLimitsOf(placed, topology.settings.replicas)
  const loads = loadsOf(topology.target)
  const target = [...topology.target]
  const recipientsOf = new Map<string, Set<Member>>()
  for (const [partition, replicas] of target.entries()) {
    if (!replicas.includes(removed)) continue
    const others = replicas.filter((replica) => replica !== removed).map((replica) => byNumber.get(replica)!)
    const onOtherHosts = recipients.filter((member) => others.every((other) => hosts.get(other) !== hosts.get(member)))
    const allowed = onOtherHosts.filter(({ zone }) => others.filter((other) => other.zone === zone).length < perZone)
    if (allowed.length === 0) return onOtherHosts.length === 0 ? 'machines' : 'zones'
    const holders = holdersOf(topology, partition)
    const cost = ({ number }: Member) => (holders.includes(number) ? -1 : (loads.get(number) ?? 0))
    const copyset = copysetKey(replicas)
    const chosen = recipientsOf.get(copyset) ?? new Set()
    const recipient = allowed
      .filter((each) => chosen.size < recipientsPerCopyset || chosen.has(each) || holders.includes(each.number))
      .reduce((best, each) => (cost(each) < cost(best) ? each : best))
    recipientsOf.set(copyset, chosen.add(recipient))
    const { number } = recipient
    loads.set(number, (loads.get(number) ?? 0) + 1)
    target[partition] = replicas.with(replicas.indexOf(removed), number)
  }
  return target
}

/**
 * For `retarget`: the target with the members `returning` wherever they still have a partition, ahead of those who were to get
 * it. So a copy that is no longer needed is not completed.
 */
export function targetWithHeld(topology: Topology, returning: readonly MemberNumber[]): Claim {
  return topology.target.map((wanted, partition) => {
    const returned = holdersOf(topology, partition).filter((holder) => returning.includes(holder))
    return [
      ...new Set([
        ...wanted.filter((replica) => holdsAllRecords(topology, partition, replica)),
        ...returned,
        ...wanted,
      ]),
    ]
  })
}
