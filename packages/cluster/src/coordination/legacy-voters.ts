import type { MemberNumber } from '../port/identity.js'
import type { Member } from '../port/topology.js'
import { votersWanted } from './voter-policy.js'

/**
 * Chooses the initial voters for protocols before 9. The algorithm must never change, because nodes that bootstrap a
 * cluster together must compute the same voters even if they run different releases.
 */
export function legacyFirstVoters(members: readonly Member[]): MemberNumber[] {
  const chosen: Member[] = []
  const onHost = (member: Member): number => chosen.filter(({ host }) => host === member.host).length
  const crowding = (member: Member): number =>
    4 * onHost(member) + chosen.filter(({ zone }) => zone === member.zone).length
  while (chosen.length < votersWanted(members.length)) {
    const others = members.filter((each) => !chosen.includes(each))
    chosen.push(others.reduce((best, each) => (crowding(each) < crowding(best) ? each : best)))
  }
  for (const other of members) {
    const counts = chosen.map(onHost)
    const most = Math.max(...counts)
    if (!chosen.includes(other) && most >= onHost(other) + 2) chosen[counts.lastIndexOf(most)] = other
  }
  return chosen.map(({ number }) => number).sort((a, b) => a - b)
}
