import { type Claim, copysetKey, loadsOf } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { balanceClaim } from './balance-policy.js'
import { ClaimBuilder } from './claim-builder.js'
import { assignPartitions } from './copyset-assignment.js'
import { copysetsOf, tracksOf } from './copyset-ring-layout.js'
import { firstCopysetRing, resolveConflicts, withNewMember } from './copyset-ring-policy.js'
import { checkPartitions, checkReplicas } from './partition.js'
import { fairShares, groupsBy, outsideBounds, spreadLimitsOf } from './quota-policy.js'
import { inRingOrder, type PlacementMember } from './ring.js'

/*
 * Copyset placement: pure functions that compute the copyset ring and the target replicas of
 * each partition after a membership change. See docs/internals/cluster/placement.md.
 *
 * All functions here expect `members` in ascending order of member number.
 */

export interface Placement {
  /** The copyset ring: the cyclic order of members, in which neighbours form copysets. See `Topology.circle`. */
  readonly circle: readonly MemberNumber[]
  readonly target: Claim
}

/**
 * Limits data movement: a membership change may move at most this many times as many replicas as are strictly
 * necessary.
 */
const movementBound = 2

/**
 * Computes the placement of a new cluster. Each bootstrap member computes it independently, so changing the result
 * requires a new protocol version.
 */
export function firstPlacement(members: readonly PlacementMember[], partitions: number, n: number): Placement {
  checkPartitions(partitions)
  checkReplicas(n)
  return nextPlacement(members, n, { circle: [], target: Array.from({ length: partitions }, () => []) })
}

export interface PlacementHistory extends Placement {
  /**
   * The actual replicas of each partition, which differ from the desired ones (`target`) while earlier moves are in
   * flight.
   */
  readonly held?: Claim
  /** Members that have not yet received their fair number of replicas. */
  readonly joining?: readonly MemberNumber[]
  /** Number of permanently leaving members whose replicas were already reassigned by an earlier change. */
  readonly retired?: number
}

/**
 * Computes the placement after a change of members or of the replication factor `n`. Ideally, each partition's replicas
 * are neighbours on the copyset ring (the cyclic order of members). If reaching that ideal would move more replicas
 * than `movementBound` allows, only some partitions move, and later changes converge on it. The host, zone and load
 * limits hold in either case.
 */
export function nextPlacement(members: readonly PlacementMember[], n: number, before: PlacementHistory): Placement {
  if (members.length === 0) return { circle: [], target: before.target.map(() => []) }
  const copysetRing = nextCopysetRing(members, n, before)
  return {
    circle: copysetRing.map(({ number }) => number),
    target: inRingOrder(members, nextTarget(members, n, copysetRing, before)),
  }
}

function nextCopysetRing(
  members: readonly PlacementMember[],
  n: number,
  before: Placement,
): readonly PlacementMember[] {
  const byNumber = new Map(members.map((member) => [member.number, member]))
  const [tracks, spread] = [tracksOf(members, n), spreadLimitsOf(members, n)]
  let copysetRing: readonly PlacementMember[] = before.circle.flatMap((number) => byNumber.get(number) ?? [])
  if (copysetRing.length === 0) return firstCopysetRing(members, tracks, spread)
  for (const member of members)
    if (!copysetRing.includes(member))
      copysetRing = withNewMember(copysetRing, member, tracksOf([...copysetRing, member], n), spread, before.target)
  return resolveConflicts(copysetRing, tracks, spread)
}

function nextTarget(
  members: readonly PlacementMember[],
  n: number,
  copysetRing: readonly PlacementMember[],
  { target, held = target, joining = [], retired = 0 }: PlacementHistory,
): Claim {
  const shares = fairShares(members, target.length, n)
  const copysets = copysetsOf(copysetRing, tracksOf(members, n))
  const plan = (from: Claim) => {
    const valid = new ClaimBuilder(members, from.length, n, from)
    const missing = from.reduce((sum, _, partition) => sum + valid.missing(partition), 0)
    const owed = valid.candidates
      .filter(({ member }) => joining.includes(member.number))
      .reduce((sum, { node }) => sum + Math.max(0, Math.floor(node.share + 1e-6) - node.load), 0)
    const vacated = (retired * from.length * valid.replicaCount) / (members.length + retired)
    const ideal = balanceClaim(members, n, assignPartitions(copysets, shares, from))
    return { kept: valid.finish(), ideal, allowed: movementBound * Math.max(missing, owed, vacated) }
  }
  const { kept, ideal, allowed } = plan(target)
  if (movesBetween(target, ideal) <= allowed) return ideal
  // Replica moves of earlier changes may still be in flight, as when all nodes of a machine join in turn. In that case,
  // make a second plan that covers those changes and this one together. It starts from where the replicas actually are
  // (`held`).
  const combined = allowed > 0 && movesBetween(held, target) > 0 ? plan(held) : undefined
  const fitsCombined = (claim: Claim): boolean =>
    combined === undefined || movesBetween(held, claim) <= combined.allowed
  if (combined !== undefined && fitsCombined(combined.ideal)) return combined.ideal
  const steps = stepsTowards(kept, ideal, shares, allowed)
  for (let dropped = 0; ; dropped = 2 * dropped + Math.ceil(steps.length / 16)) {
    const chosen = new Set(steps.slice(0, Math.max(0, steps.length - dropped)))
    const draft = kept.map((replicas, partition) => (chosen.has(partition) ? ideal[partition]! : replicas))
    const claim = balanceClaim(members, n, draft)
    if (chosen.size === 0 || (movesBetween(target, claim) <= allowed && fitsCombined(claim))) return claim
  }
}

const gained = (from: readonly MemberNumber[], to: readonly MemberNumber[]): MemberNumber[] =>
  to.filter((replica) => !from.includes(replica))

const movesBetween = (from: Claim, to: Claim): number =>
  to.reduce((sum, replicas, partition) => sum + gained(from[partition]!, replicas).length, 0)

/**
 * Chooses the partitions to move to their `ideal` replicas, within a budget of `allowed` replica moves. The budget must
 * also cover the estimated moves that even out the members' replica counts afterwards.
 *
 * Partitions whose move evens out those counts are chosen first. Among these, partitions of the least used copysets
 * come first, so that those copysets disappear.
 */
function stepsTowards(from: Claim, ideal: Claim, shares: ReadonlyMap<MemberNumber, number>, allowed: number): number[] {
  const loads = loadsOf(from)
  const imbalance = { over: 0, under: 0 }
  const count = (member: MemberNumber, sign: number): void => {
    const [load, share] = [loads.get(member) ?? 0, shares.get(member)!]
    imbalance[load > share ? 'over' : 'under'] += sign * outsideBounds(load, share)
  }
  const add = (replicas: readonly MemberNumber[], by: number): void => {
    for (const replica of replicas) {
      count(replica, -1)
      loads.set(replica, (loads.get(replica) ?? 0) + by)
      count(replica, 1)
    }
  }
  for (const member of shares.keys()) count(member, 1)
  const differing = [...from.keys()].filter((partition) => gained(from[partition]!, ideal[partition]!).length > 0)
  const groups = groupsBy(differing, (partition) => copysetKey(from[partition]!))
  const open = new Set(groups.sort((a, b) => a.length - b.length).flat())
  const steps: number[] = []
  let gaps = from.reduce((sum, replicas, partition) => sum + ideal[partition]!.length - replicas.length, 0)
  let spent = 0
  for (let harmMax = -1; harmMax <= 2;) {
    const stepsBefore = steps.length
    for (const partition of open) {
      const [old, next] = [from[partition]!, ideal[partition]!]
      const [moves, filled] = [gained(old, next).length, next.length - old.length]
      const before = imbalance.over + imbalance.under
      add(old, -1)
      add(next, 1)
      const harm = imbalance.over + imbalance.under - before - 3 * filled
      if (harm <= harmMax && spent + moves + Math.max(gaps - filled + imbalance.over, imbalance.under) <= allowed) {
        spent += moves
        gaps -= filled
        open.delete(partition)
        steps.push(partition)
        // Moving this partition has made the members' replica counts less even. Leave the loop after a few such moves,
        // so that the next iteration of the outer loop can look for moves that restore the balance.
        if (harm > 0 && steps.length - stepsBefore >= allowed / 16) break
      } else {
        add(next, -1)
        add(old, 1)
      }
    }
    harmMax = steps.length > stepsBefore ? -1 : harmMax + 1
  }
  return steps
}
