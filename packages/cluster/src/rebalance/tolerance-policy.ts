import { byDomain, type Location, lowerTolerance, type Tolerance, toleranceOf } from '../placement/failure-domains.js'
import type { MemberNumber } from '../port/identity.js'

/** What `status` knows about a member. */
export interface MemberCondition {
  readonly state: 'alive' | 'dead'
  readonly unfitReasons?: readonly string[]
  /** It is considered alive, but has not answered. */
  readonly isSilent?: boolean
  readonly refusesWrites?: boolean
  readonly damagedPartitions?: number
  readonly lastingDamage?: string
  readonly partitionsBehind?: number
}

export interface LocatedCondition extends MemberCondition, Location {
  readonly node: MemberNumber
  /** The members whose messages reach it only through a third one. */
  readonly brokenLinks?: readonly { readonly node: MemberNumber }[]
}

/** Whether a living member cannot replace a failed one, because its disk is full or its copies are incomplete. */
export const isMissingData = (member: MemberCondition): boolean =>
  member.state === 'alive' &&
  Boolean(member.refusesWrites || member.damagedPartitions || member.lastingDamage || member.partitionsBehind)

/** Whether `clusterOverview` counts on the member although it cannot help. It has left out dead and unfit ones. */
const isOvercounted = (member: MemberCondition): boolean =>
  (isMissingData(member) || (member.state === 'alive' && member.isSilent === true)) && !member.unfitReasons?.length

/**
 * The failures that the cluster tolerates now. `status` states them, and the simulator causes them. `quorumTolerance` comes from
 * `clusterOverview`, which knows only the topology and the verdicts.
 */
export function toleratedFailures(quorumTolerance: Tolerance, members: readonly LocatedCondition[]): Tolerance {
  let tolerance = byDomain(members.filter(isOvercounted), ({ length }, kind) =>
    Math.max(0, quorumTolerance[kind] - length),
  )
  const living = members.filter(({ state, isSilent }) => state === 'alive' && isSilent !== true)
  const hasBrokenLinkTo = (a: LocatedCondition, b: LocatedCondition): boolean =>
    a.brokenLinks?.some(({ node }) => node === b.node) === true
  const areLinked = (a: LocatedCondition, b: LocatedCondition): boolean =>
    a !== b && !hasBrokenLinkTo(a, b) && !hasBrokenLinkTo(b, a)
  // Each broken link needs a relay that survives.
  for (const a of living)
    for (const b of living.filter((each) => hasBrokenLinkTo(a, each))) {
      const relays = living.filter((each) => areLinked(each, a) && areLinked(each, b))
      tolerance = lowerTolerance(tolerance, toleranceOf(relays, 1))
    }
  return tolerance
}
