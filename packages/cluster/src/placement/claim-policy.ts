import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { type Candidate, ClaimBuilder } from './claim-builder.js'
import { checkPartitions, checkReplicas } from './partition.js'
import { loadMax } from './quota-policy.js'
import { buildRing, inRingOrder, membersFrom, type PlacementMember, pointOf, type Ring } from './ring.js'

/**
 * The placement of clusters before protocol 8, which ignores copysets. Its results must not change: programs of two
 * releases may each compute the first claim of one cluster. Later protocols use copyset-policy.ts.
 *
 * Assigns `n` owners to each partition (all members, if there are fewer than `n`):
 *
 * - on distinct hosts and in distinct zones, as far as there are enough of them;
 * - no member owns more than `loadMax` allows;
 * - as much as possible stays as in `previous`. A joining member takes its share from the others, and the share of a
 *   leaving member is divided among them. Nothing moves between two other members, unless spread or load bound require
 *   it.
 *
 * `joining`: members that take their full share although `previous` has a part of it.
 *
 * The same arguments give the same claim, in any order of `members`.
 *
 * After Mirrokni et al., "Consistent Hashing with Bounded Loads" (2018), and the claim of basho/riak_core. Takes about
 * 50 ms for 100 members and 1024 partitions.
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
      `the previous claim has ${previous.length} partitions, not ${partitions}: the number of a cluster never changes`,
    )
  const builder = new ClaimBuilder(members, partitions, n, previous)
  for (const candidate of builder.candidates) candidate.isNew ||= joining.includes(candidate.member.number)
  fillGaps(builder, buildRing(members), partitions)
  for (const candidate of builder.candidates) if (candidate.isNew) takeShare(builder, candidate)
  for (const candidate of builder.candidates) giveAwayExcess(builder, candidate)
  return inRingOrder(members, builder.finish())
}

/**
 * Gives each missing replica to the zone that is furthest below its share, there to the host and on it to the member
 * that are furthest below theirs; ring order breaks ties. Serving the furthest below first makes sure that the last
 * partitions can be filled too: a member that is needed in all remaining partitions is in the next one (the argument of
 * the Gale-Ryser theorem).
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

/** Positive if `a` is further below its share than `b`. */
function compareDeficit(a: Candidate, b: Candidate): number {
  return deficit(a.zone) - deficit(b.zone) || deficit(a.host) - deficit(b.host) || deficit(a.node) - deficit(b.node)
}

/** Rounded: shares are sums of fractions, and a rounding error must not decide. */
const deficit = ({ share, load }: Candidate['node']) => Math.round((share - load) * 1024) / 1024

/** A new member takes partitions from the members furthest above their shares, until it has its own share. */
function takeShare(builder: ClaimBuilder, newcomer: Candidate): void {
  while (newcomer.node.load + 1 <= newcomer.node.share) {
    const donors = builder.candidates.filter((each) => !each.isNew && deficit(each.node) < 0).sort(byExcess)
    const found = firstMove(builder, donors, [newcomer])
    if (found === undefined) return
    builder.move(found.partition, found.from, found.to)
  }
}

/** A member above its bound gives partitions to the members furthest below their shares. */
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

/** The first partition that can move, trying `from` and `to` in their order. */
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
