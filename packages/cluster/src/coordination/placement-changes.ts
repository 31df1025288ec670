import { nextPlacement } from '../placement/copyset-policy.js'
import { balancedFromHeld, copysetsFromHeld } from '../placement/held-replicas.js'
import { spreadFirst } from '../placement/ring.js'
import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { holdersOf, isPlaced, type Topology } from '../port/topology.js'
import { heldReplicas, neededCopies } from './needed-copies.js'

/** A new member (`to`) that takes over an old member's (`from`) position in the placement. */
export interface Replacement {
  readonly from: MemberNumber
  readonly to: MemberNumber
}

type Placement = Pick<Topology, 'target' | 'circle'>

/**
 * A plan from the present replicas is taken only if it needs less than this share of the copies. Another plan may
 * abandon copies that are nearly complete, which the topology does not show.
 */
const savingMin = 0.9

/**
 * Computes each partition's desired replicas (`target`) for the current members and settings. Also computes `circle`,
 * the cyclic order of members from which replica sets are formed. `returning` lists the members that are to be assigned
 * partitions again, for example after a drain or a long outage.
 */
export const placementOf = (
  topology: Topology,
  returning: readonly MemberNumber[],
  replacement?: Replacement,
): Placement => fromHeldReplicas(topology, placementFromTarget(topology, returning, replacement), false)

/** As `placementOf`, after a change of the replication factor. */
export const placementForFactor = (topology: Topology): Placement =>
  fromHeldReplicas(topology, placementFromTarget(topology, []), true)

/**
 * Improves a placement that was planned from the previous desired replicas, so that it needs fewer copies from where
 * the records are. The two differ while an earlier change is unfinished.
 */
function fromHeldReplicas(topology: Topology, planned: Placement, isNewFactor: boolean): Placement {
  const { settings, claim, target: previous } = topology
  const held = heldReplicas(topology)
  const costed = (draft: Claim) => {
    const target = inKnownOrder(topology, draft, isNewFactor)
    const { partitions, buckets } = neededCopies({ ...topology, target }, held)
    return { target, copies: partitions.flat().length + buckets.flat().length }
  }
  let best = costed(planned.target)
  const isUnfinished = previous.some((wanted, i) => !isSameSet(wanted, held[i]!) || !isSameSet(wanted, claim[i]!))
  const placed = topology.members.filter(isPlaced)
  if (!isUnfinished || best.copies === 0 || planned.circle === undefined || placed.length === 0)
    return { ...planned, target: best.target }
  const circle = planned.circle.filter((number) => placed.some((member) => member.number === number))
  const onCopysets = costed(copysetsFromHeld(placed, settings.replicas, circle, held))
  if (onCopysets.copies < savingMin * best.copies) best = onCopysets
  // Keeping the replicas as they are disregards the copysets, so it is only for taking a change back.
  const withClaimed = held.map((replicas, i) => [...new Set([...replicas, ...claim[i]!])])
  const kept = costed(balancedFromHeld(placed, settings.replicas, withClaimed))
  const before = previous[0]!.length
  const step = isNewFactor ? settings.replicas - before : 0
  const takesBackFactor = [...held, ...claim].some(({ length }) => (length - before) * step > 0)
  if (kept.copies < best.copies && (kept.copies === 0 || takesBackFactor)) best = kept
  return { ...planned, target: best.target }
}

const isSameSet = (a: readonly MemberNumber[], b: readonly MemberNumber[]): boolean =>
  a.length === b.length && a.every((member) => b.includes(member))

/**
 * Orders each partition's replicas so that buckets with a lower `n`, which use the first ones, do not move needlessly.
 * A partition that keeps its replicas keeps their order. With a new replication factor, the present replicas come first.
 */
function inKnownOrder({ members, claim, target }: Topology, draft: Claim, isNewFactor: boolean): Claim {
  const byNumber = new Map(members.map((member) => [member.number, member]))
  return draft.map((replicas, i) => {
    const known = isNewFactor ? claim[i]! : [claim[i]!, target[i]!].find((each) => isSameSet(each, replicas))
    if (known === undefined) return replicas
    const ordered = [...new Set([...known.filter((member) => replicas.includes(member)), ...replicas])]
    return spreadFirst(ordered.map((number) => byNumber.get(number)!))
  })
}

function placementFromTarget(
  topology: Topology,
  returning: readonly MemberNumber[],
  replacement?: Replacement,
): Placement {
  const { members, settings } = topology
  const placed = members.filter(isPlaced)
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
