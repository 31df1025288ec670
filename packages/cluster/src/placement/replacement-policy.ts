import { type Claim, copysetKey, loadsOf } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { holdersOf, holdsAllRecords, isPlaced, type Member, type Topology } from '../port/topology.js'
import { hostOf, spreadLimitsOf } from './quota-policy.js'

/**
 * Why a replica cannot be replaced: every available machine already has a replica of the partition (`machines`), or the
 * remaining machines are in zones that have reached their limit (`zones`).
 */
export type PlacementFailure = 'machines' | 'zones'

/**
 * Maximum number of members that take over a removed member's replicas within one copyset. More members would even out
 * the load, but the copyset's surviving replicas would then have to replicate with more peers.
 */
const recipientsPerCopyset = 4

/**
 * Returns the desired replicas of all partitions, with every replica on the member `removed` reassigned, or the reason
 * why that is impossible. No other replica moves.
 *
 * Each replica goes to the least loaded member that is not `avoided`. A member that still holds the partition is
 * preferred, because it needs no data. The new replica takes the old one's position in the replica list.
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
 * Returns a draft placement for the return of drained or long-dead members, which `retarget` then completes. Each
 * partition lists its replicas in this order:
 * - the desired replicas that have all its data
 * - the `returning` members that still hold it
 * - the replicas that are still copying it
 *
 * Truncating a list to the replication factor thus abandons unnecessary copying.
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
