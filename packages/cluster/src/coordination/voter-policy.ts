import { hostOf, type SpreadLimits, spreadLimitsOf } from '../placement/quota-policy.js'
import type { MemberNumber } from '../port/identity.js'
import { isReplicaOfAny } from '../port/partition-config.js'
import type { Member, Topology } from '../port/topology.js'

/* Chooses which members vote in the consensus register. See docs/internals/cluster/topology.md#voters. */

const votersMax = 5

/**
 * The number of voters for a cluster of this size. It is odd, because an even number tolerates no more failures than
 * the next lower odd one. More than five would only slow down the agreement.
 */
const votersWanted = (members: number): number =>
  members >= votersMax ? votersMax : members >= 3 ? 3 : Math.min(members, 1)

/**
 * Returns the members that can be voters: those that are up, and joining members that are already replicas of a strong
 * partition. Such a replica is known to be running, because it has caught up with its leader.
 *
 * Other joining nodes are excluded. A node learns its member number only after its join is chosen, so it could not vote
 * on that change, and it may never start.
 */
export function voterCandidates({ members, rows }: Pick<Topology, 'members' | 'rows'>): Member[] {
  return members.filter(({ number, state }) => state === 'up' || (state === 'joining' && isReplicaOfAny(rows, number)))
}

/**
 * Chooses voters that are spread over hosts and zones as far as `eligible` allows. Current voters stay unless they
 * exceed the limits per host and zone, and earlier entries of `voters` are preferred. The result is empty if no member
 * is eligible.
 */
export function chooseVoters(
  eligible: readonly Member[],
  voters: readonly MemberNumber[],
  topology: Pick<Topology, 'settings'>,
): MemberNumber[] {
  const present = voters.flatMap((voter) => eligible.filter(({ number }) => number === voter))
  // More than five voters are an administrator's choice.
  const count = present.length > votersMax ? present.length : voterCount(eligible, topology.settings.replicas)
  return pick([present, eligible], count, spreadLimitsOf(eligible, count))
}

/**
 * Returns the number of voters to choose. A cluster that is large enough for five voters gets only three if the loss of
 * one zone or host would leave a majority of three, but not of five. That exception does not apply if the replication
 * factor is at least five.
 */
function voterCount(eligible: readonly Member[], replicas: number): number {
  const wanted = votersWanted(eligible.length)
  if (wanted < votersMax || replicas >= votersMax) return wanted
  const [three, five] = [spreadLimitsOf(eligible, 3), spreadLimitsOf(eligible, votersMax)]
  return (three.perZone === 1 && five.perZone > 2) || (three.perHost === 1 && five.perHost > 2) ? 3 : votersMax
}

/**
 * Picks up to `count` voters from the candidate lists in `pools`, exhausting each list before using the next. Each pick
 * prefers the host and zone with the fewest voters so far.
 */
function pick(
  pools: readonly (readonly Member[])[],
  count: number,
  { perHost, perZone }: SpreadLimits,
): MemberNumber[] {
  const chosen: Member[] = []
  const onHost = (member: Member): number => chosen.filter((each) => hostOf(each) === hostOf(member)).length
  const inZone = (member: Member): number => chosen.filter(({ zone }) => zone === member.zone).length
  const crowding = (member: Member): number => 4 * onHost(member) + inZone(member)
  for (const pool of pools)
    while (chosen.length < count) {
      const allowed = pool.filter((each) => !chosen.includes(each) && onHost(each) < perHost && inZone(each) < perZone)
      if (allowed.length === 0) break
      chosen.push(allowed.reduce((best, each) => (crowding(each) < crowding(best) ? each : best)))
    }
  return chosen.map(({ number }) => number).sort((a, b) => a - b)
}
