import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'
import { type Candidate, ClaimBuilder } from './claim-builder.js'
import { checkPartitions } from './partition.js'
import type { PlacementMember } from './ring.js'

/** No member owns more than this times its fair share, or its fair share rounded up if that is more. */
export const loadBound = 1.05

/**
 * Assigns `n` owners to each partition (all members, if there are fewer than `n`):
 *
 * - on distinct hosts and in distinct zones, as far as there are enough of them;
 * - no member owns more than `loadBound` allows;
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
  if (!(Number.isInteger(n) && n >= 1)) throw new RangeError(`n must be an integer of at least 1, not ${n}`)
  if (previous.length !== 0 && previous.length !== partitions)
    throw new RangeError(
      `the previous claim has ${previous.length} partitions, not ${partitions}: the number of a cluster never changes`,
    )
  const builder = new ClaimBuilder(members, partitions, n, previous)
  for (const candidate of builder.candidates) candidate.isNew ||= joining.includes(candidate.member.number)
  fillGaps(builder, partitions)
  for (const candidate of builder.candidates) if (candidate.isNew) takeShare(builder, candidate)
  for (const candidate of builder.candidates) giveAwayExcess(builder, candidate)
  return builder.finish()
}

/**
 * Gives each missing replica to the zone that is furthest below its share, there to the host and on it to the member
 * that are furthest below theirs; ring order breaks ties. Serving the furthest below first makes sure that the last
 * partitions can be filled too: a member that is needed in all remaining partitions is in the next one (the argument of
 * the Gale-Ryser theorem).
 */
function fillGaps(builder: ClaimBuilder, partitions: number): void {
  for (let partition = 0; partition < partitions; partition++)
    while (builder.missing(partition) > 0) {
      let best: Candidate | undefined
      for (const each of builder.order(partition))
        if (builder.mayTake(partition, each) && (best === undefined || compareLack(each, best) > 0)) best = each
      if (best === undefined) break
      builder.add(partition, best)
    }
}

/** Positive if `a` is further below its share than `b`. */
function compareLack(a: Candidate, b: Candidate): number {
  return lack(a.zone) - lack(b.zone) || lack(a.host) - lack(b.host) || lack(a.own) - lack(b.own)
}

/** Rounded: shares are sums of fractions, and a rounding error must not decide. */
const lack = ({ share, load }: Candidate['own']) => Math.round((share - load) * 1024) / 1024

/** A new member takes partitions from the members furthest above their shares, until it has its own share. */
function takeShare(builder: ClaimBuilder, newcomer: Candidate): void {
  while (newcomer.own.load + 1 <= newcomer.own.share) {
    const donors = builder.candidates.filter((each) => !each.isNew && lack(each.own) < 0).sort(byExcess)
    const found = firstMove(builder, donors, [newcomer])
    if (found === undefined) return
    builder.move(found.partition, found.from, found.to)
  }
}

/** A member above its bound gives partitions to the members furthest below their shares. */
function giveAwayExcess(builder: ClaimBuilder, candidate: Candidate): void {
  while (candidate.own.load > boundOf(candidate)) {
    const takers = builder.candidates
      .filter(({ own }) => own.load + 1 <= Math.ceil(own.share))
      .sort((a, b) => byExcess(b, a))
    const found = firstMove(builder, [candidate], takers)
    if (found === undefined) return
    builder.move(found.partition, found.from, found.to)
  }
}

/** The most partitions that a member should own. */
const boundOf = ({ own }: Candidate) => Math.max(Math.ceil(own.share - 1e-6), Math.floor(loadBound * own.share))

const byExcess = (a: Candidate, b: Candidate) => lack(a.own) - lack(b.own) || a.member.number - b.member.number

/** The first partition that can move, trying `from` and `to` in their order. */
function firstMove(
  builder: ClaimBuilder,
  from: readonly Candidate[],
  to: readonly Candidate[],
): { partition: number; from: Candidate; to: Candidate } | undefined {
  for (const giver of from)
    for (const taker of to)
      for (const partition of giver.partitions)
        if (builder.mayTake(partition, taker, giver)) return { partition, from: giver, to: taker }
  return undefined
}
