import type { MemberNumber } from '../port/identity.js'
import { ownsAny } from '../port/row.js'
import type { Member, Topology } from '../port/topology.js'

/**
 * The number of voters for a cluster of this size. It is odd, because an even number tolerates no more failures than
 * the next lower odd one. More than five would only slow down the agreement.
 */
export function votersWanted(members: number): number {
  return members >= 5 ? 5 : members >= 3 ? 3 : Math.min(members, 1)
}

/**
 * The members that can be voters: those that are up, and joining ones that own a strong partition already. A node that is
 * about to join learns its member number only after the change is chosen, so it could not vote on that change. And it may
 * never start. An owner runs: it has got everything from the leader.
 */
export function candidates({ members, rows }: Pick<Topology, 'members' | 'rows'>): Member[] {
  return members.filter(({ number, state }) => state === 'up' || (state === 'joining' && ownsAny(rows, number)))
}

/**
 * Chooses the voters among the candidates. Present ones stay, unless they crowd a host. New ones are taken from hosts and
 * zones without a voter first, then by member number. Empty if there are no candidates.
 */
export function chooseVoters(eligible: readonly Member[], voters: readonly MemberNumber[]): MemberNumber[] {
  const wanted = votersWanted(eligible.length)
  const chosen = eligible.filter(({ number }) => voters.includes(number)).slice(0, Math.max(wanted, voters.length))
  while (chosen.length < wanted) {
    const crowding = (member: Member) =>
      4 * chosen.filter(({ host }) => host === member.host).length +
      chosen.filter(({ zone }) => zone === member.zone).length
    const others = eligible.filter((each) => !chosen.includes(each))
    chosen.push(others.reduce((best, each) => (crowding(each) < crowding(best) ? each : best)))
  }
  spreadOverHosts(chosen, eligible)
  return chosen.map(({ number }) => number).sort((a, b) => a - b)
}

/** The nodes of the first machine are the first voters. If they stayed so, no leader could be appointed after it fails. */
function spreadOverHosts(chosen: Member[], eligible: readonly Member[]): void {
  const votersBeside = (member: Member) => chosen.filter(({ host }) => host === member.host).length
  for (const other of eligible) {
    const counts = chosen.map(votersBeside)
    const most = Math.max(...counts)
    if (!chosen.includes(other) && most >= votersBeside(other) + 2) chosen[counts.lastIndexOf(most)] = other
  }
}
