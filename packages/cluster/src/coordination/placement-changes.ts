import { claimPartitions } from '../placement/claim-policy.js'
import { nextPlacement } from '../placement/copyset-policy.js'
import type { MemberNumber } from '../port/identity.js'
import { gates, protocolOf } from '../port/protocol.js'
import { holdersOf, isPlaced, type Topology } from '../port/topology.js'

/** A new member (`to`) that takes over an old member's (`from`) position in the placement. */
export interface Replacement {
  readonly from: MemberNumber
  readonly to: MemberNumber
}

/**
 * Computes each partition's desired replicas (`target`) for the current members and settings. Also computes `circle`,
 * the cyclic order of members from which replica sets are formed. `returning` lists the members that are to be assigned
 * partitions again, for example after a drain or a long outage.
 */
export function placementOf(
  topology: Topology,
  returning: readonly MemberNumber[],
  replacement?: Replacement,
): Pick<Topology, 'target' | 'circle'> {
  const { members, partitions, settings } = topology
  const placed = members.filter(isPlaced)
  if (protocolOf(topology) < gates.copysets.protocol)
    return { target: claimPartitions(placed, partitions, settings.replicas, topology.target, returning) }
  const withReplacement = (numbers: readonly MemberNumber[]): readonly MemberNumber[] =>
    replacement !== undefined && numbers.includes(replacement.from)
      ? numbers.with(numbers.indexOf(replacement.from), replacement.to)
      : numbers
  const previousRing = withReplacement(topology.circle ?? [])
  const states = new Map(members.map(({ number, state }) => [number, state]))
  const targetMembers = new Set(topology.target.flat())
  const { circle, target } = nextPlacement(placed, settings.replicas, {
    circle: previousRing,
    // When members get their partitions back after a drain or an outage, a partition may list more replicas than the
    // replication factor. `targetWithHeld` has put the surplus ones last, so truncating the list drops them.
    target: topology.target.map((replicas) =>
      withReplacement(
        returning.length > 0
          ? replicas.filter((replica) => states.get(replica) !== 'leaving').slice(0, settings.replicas)
          : replicas,
      ),
    ),
    held: topology.target.map((_, partition) => holdersOf(topology, partition)),
    joining: placed.filter(({ state }) => state === 'joining').map(({ number }) => number),
    retired: previousRing.filter((number) => states.get(number) === 'leaving' && !targetMembers.has(number)).length,
  })
  // A member that is drained or `out` (dead for too long) may get partitions again. So keep it in the cyclic order from
  // which replica sets are formed (`circle`), right after its previous predecessor.
  const fullRing = [...circle]
  for (const [i, number] of previousRing.entries())
    if (states.get(number) === 'out' || states.get(number) === 'drained')
      fullRing.splice(
        fullRing.indexOf(previousRing.slice(0, i).findLast((each) => fullRing.includes(each)) ?? 0) + 1,
        0,
        number,
      )
  return { circle: fullRing, target }
}
