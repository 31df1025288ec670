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
 * Computes each partition's desired replicas (`target`) and the copyset ring (`circle`) for the current members and
 * settings. `returning` lists the members that get their share of partitions back.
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
    // When members return, a partition may list too many replicas. `targetWithHeld` puts the unnecessary ones last, so
    // truncating the list drops them.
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
  // A member that is drained or `out` (long dead) may return, so put it back on the copyset ring, right after the
  // member that preceded it before.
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
