import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { type Candidate, ClaimBuilder } from './claim-builder.js'
import { checkPartitions, checkReplicas } from './partition.js'
import { loadMax } from './quota-policy.js'
import { buildRing, inRingOrder, membersFrom, type PlacementMember, pointOf, type Ring } from './ring.js'

/**
 * Computes the replica placement for clusters before protocol 8, ignoring copysets. Later protocols use
 * copyset-policy.ts. The results must never change, because nodes of two releases may each compute the first claim of
 * the same cluster.
 *
 * Assigns `n` replicas to each partition (all members, if there are fewer than `n`), such that:
 *
 * - Replicas are on distinct hosts and in distinct zones, if there are enough.
 * - No member has more replicas than `loadMax` allows.
 * - As many replicas as possible stay where `previous` has them. A joining member takes its share from the others, and
 *   a leaving member's share is divided among the others. Nothing moves between two other members, unless the host,
 *   zone or load limits require it.
 *
 * `joining` lists members that take their full share even though they already have some replicas in `previous`.
 *
 * The result is deterministic, and independent of the order of `members`.
 *
 * Based on Mirrokni et al., "Consistent Hashing with Bounded Loads" (2018), and the claim of basho/riak_core. Takes
 * about 50 ms for 100 members and 1024 partitions.
 */
export function claimPartitions(
  members: readonly PlacementMember[],
  partitions: number,
  n: number,
  previous: Claim = [],
  joining: readonly MemberNumber[] = [],
): Claim {
  checkPartitions(partitions)
  checkReplicas(n)
  if (previous.length !== 0 && previous.length !== partitions)
    throw new RangeError(
      `the cluster has ${previous.length} partitions, but ${partitions} were requested: ` +
        'the partition count of a cluster cannot change',
    )
  const builder = new ClaimBuilder(members, partitions, n, previous)
  for (const candidate of builder.candidates) candidate.isNew ||= joining.includes(candidate.member.number)
  fillGaps(builder, buildRing(members), partitions)
  for (const candidate of builder.candidates) if (candidate.isNew) takeShare(builder, candidate)
  for (const candidate of builder.candidates) giveAwayExcess(builder, candidate)
  return inRingOrder(members, builder.finish())
}

/**
 * Gives each partition its missing replicas. Each goes to the zone that is furthest below its fair number of replicas.
 * Within that zone, the host and then the member are chosen in the same way. The order on the hash ring breaks ties.
 *
 * This rule ensures that the last partitions can be filled too. If a member needs a replica of every remaining
 * partition to reach its fair number, it is chosen for the next partition (the argument of the Gale-Ryser theorem).
 */
function fillGaps(builder: ClaimBuilder, ring: Ring, partitions: number): void {
  const byMember = new Map(builder.candidates.map((each) => [each.member, each]))
  for (let partition = 0; partition < partitions; partition++) {
    if (builder.missing(partition) === 0) continue
    const order = membersFrom(ring, pointOf(partition, partitions)).map((member) => byMember.get(member)!)
    while (builder.missing(partition) > 0) {
      let best: Candidate | undefined
      for (const each of order)
        if (builder.canAccept(partition, each) && (best === undefined || compareDeficit(each, best) > 0)) best = each
      if (best === undefined) break
      builder.add(partition, best)
    }
  }
}

/** Positive if `a` is further below its fair number of replicas than `b`, comparing zones, then hosts, then members. */
function compareDeficit(a: Candidate, b: Candidate): number {
  return deficit(a.zone) - deficit(b.zone) || deficit(a.host) - deficit(b.host) || deficit(a.node) - deficit(b.node)
}

/**
 * How many replicas a member, host or zone lacks to reach its fair number (`share`). The result is rounded, so that
 * floating-point errors cannot decide a comparison.
 */
const deficit = ({ share, load }: Candidate['node']) => Math.round((share - load) * 1024) / 1024

/**
 * Moves replicas to a new member until it has its fair share, taking them from the members furthest above their shares.
 */
function takeShare(builder: ClaimBuilder, newcomer: Candidate): void {
  while (newcomer.node.load + 1 <= newcomer.node.share) {
    const donors = builder.candidates.filter((each) => !each.isNew && deficit(each.node) < 0).sort(byExcess)
    const found = firstMove(builder, donors, [newcomer])
    if (found === undefined) return
    builder.move(found.partition, found.from, found.to)
  }
}

/**
 * Moves replicas from a member that has more than `loadMax` allows to the members that are furthest below their fair
 * number of replicas.
 */
function giveAwayExcess(builder: ClaimBuilder, candidate: Candidate): void {
  while (candidate.node.load > loadMax(candidate.node.share)) {
    const recipients = builder.candidates
      .filter(({ node }) => node.load + 1 <= Math.ceil(node.share))
      .sort((a, b) => byExcess(b, a))
    const found = firstMove(builder, [candidate], recipients)
    if (found === undefined) return
    builder.move(found.partition, found.from, found.to)
  }
}

const byExcess = (a: Candidate, b: Candidate) => deficit(a.node) - deficit(b.node) || a.member.number - b.member.number

/** Returns the first valid replica move, trying the donors `from` and the recipients `to` in order. */
function firstMove(
  builder: ClaimBuilder,
  from: readonly Candidate[],
  to: readonly Candidate[],
): { partition: number; from: Candidate; to: Candidate } | undefined {
  for (const donor of from)
    for (const recipient of to)
      for (const partition of donor.partitions)
        if (builder.canAccept(partition, recipient, donor)) return { partition, from: donor, to: recipient }
  return undefined
}
