import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { balanceClaim } from './balance-policy.js'
import { assignPartitions } from './copyset-assignment.js'
import { copysetsOf, tracksOf } from './copyset-ring-layout.js'
import { fairShares } from './quota-policy.js'
import { inRingOrder, type PlacementMember } from './ring.js'

/*
 * Placements that start from where the records are (`held`), for a change during an unfinished one. See
 * docs/internals/cluster/placement.md#changes-during-a-change. `members` must be in ascending order of member number.
 */

/** Returns the placement on the copysets of `circle` that keeps the most of the `held` replicas. */
export function copysetsFromHeld(
  members: readonly PlacementMember[],
  n: number,
  circle: readonly MemberNumber[],
  held: Claim,
): Claim {
  const copysetRing = circle.map((number) => members.find((member) => member.number === number)!)
  const copysets = copysetsOf(copysetRing, tracksOf(members, n))
  return balancedFromHeld(members, n, assignPartitions(copysets, fairShares(members, held.length, n), held))
}

/** Returns the first `n` of each partition's `held` replicas, changed only as far as the host, zone and load limits demand. */
export const balancedFromHeld = (members: readonly PlacementMember[], n: number, held: Claim): Claim =>
  inRingOrder(members, balanceClaim(members, n, held))
