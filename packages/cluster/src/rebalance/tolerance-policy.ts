import { byDomain, type Location, lowerTolerance, type Tolerance, toleranceOf } from '../placement/failure-domains.js'
import type { MemberNumber } from '../port/identity.js'

/** A member's health, as collected by the `status` command. */
export interface MemberCondition {
  readonly state: 'alive' | 'dead'
  readonly unfitReasons?: readonly string[]
  /** Whether the member is considered alive, but did not respond to the status request. */
  readonly isSilent?: boolean
  readonly refusesWrites?: boolean
  readonly damagedPartitions?: number
  readonly lastingDamage?: string
  readonly partitionsBehind?: number
}

export interface LocatedCondition extends MemberCondition, Location {
  readonly node: MemberNumber
  /** The members whose messages reach this member only through a relay. */
  readonly brokenLinks?: readonly { readonly node: MemberNumber }[]
}

/** Whether a live member cannot cover for a failed one, because its disk is full or its replicas are incomplete. */
export const isMissingData = (member: MemberCondition): boolean =>
  member.state === 'alive' &&
  Boolean(member.refusesWrites || member.damagedPartitions || member.lastingDamage || member.partitionsBehind)

/**
 * Whether `clusterOverview` counts the member towards quorums although the member is missing data or unresponsive.
 * False for members that are dead or fail their health checks, because `clusterOverview` already excludes them.
 */
const isOvercounted = (member: MemberCondition): boolean =>
  (isMissingData(member) || (member.state === 'alive' && member.isSilent === true)) && !member.unfitReasons?.length

/**
 * Returns how many nodes, machines or zones may fail now. It starts from `quorumTolerance`, an estimate by
 * `clusterOverview` that considers only the topology, liveness and health checks. It lowers that estimate for missing
 * data, unresponsive members and broken links. The `status` command reports the result, and the simulator tests it by
 * injecting that many failures.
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
  // Two nodes whose direct link is broken communicate through a third node, so at least one node that reaches both must
  // survive.
  for (const a of living)
    for (const b of living.filter((each) => hasBrokenLinkTo(a, each))) {
      const relays = living.filter((each) => areLinked(each, a) && areLinked(each, b))
      tolerance = lowerTolerance(tolerance, toleranceOf(relays, 1))
    }
  return tolerance
}
