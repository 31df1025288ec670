import { groupsBy, hostOf, zoneOf } from './quota-policy.js'
import type { PlacementMember } from './ring.js'

/**
 * How many arbitrary nodes, machines or zones may fail simultaneously. The three numbers are alternatives, and do not
 * add up.
 */
export interface Tolerance {
  readonly nodes: number
  readonly machines: number
  readonly zones: number
}

/** Where a member runs. */
export type Location = Pick<PlacementMember, 'host' | 'zone'>

/** Builds a `Tolerance` by calling `count` for each kind of failure domain, with the members grouped by that domain. */
export const byDomain = <Member extends Location>(
  members: readonly Member[],
  count: (groups: Member[][], kind: keyof Tolerance) => number,
): Tolerance => ({
  nodes: count(
    members.map((member) => [member]),
    'nodes',
  ),
  machines: count(groupsBy(members, hostOf), 'machines'),
  zones: count(groupsBy(members, zoneOf), 'zones'),
})

/** Returns how many nodes, machines or zones may fail in the worst case, leaving at least `needed` of the members. */
export const toleranceOf = (members: readonly Location[], needed: number): Tolerance =>
  byDomain(members, (groups) => {
    let left = members.length
    const sizes = groups.map(({ length }) => length).sort((a, b) => b - a)
    return sizes.filter((size) => {
      left -= size
      return left >= needed
    }).length
  })

export const lowerTolerance = (a: Tolerance, b: Tolerance): Tolerance => ({
  nodes: Math.min(a.nodes, b.nodes),
  machines: Math.min(a.machines, b.machines),
  zones: Math.min(a.zones, b.zones),
})

/** Scores how crowded a member's location is: by how many of `others` share its zone and, to break ties, its host. */
export const crowdingOf = (member: Location, others: readonly Location[]): number =>
  others.length * others.filter(({ zone }) => zone === member.zone).length +
  others.filter((other) => hostOf(other) === hostOf(member)).length
