import { targetWithout } from '../placement/replacement-policy.js'
import { inRingOrder } from '../placement/ring.js'
import type { MemberNumber } from '../port/identity.js'
import { heldBy, isPlaced, type Member, type Outages, type Topology } from '../port/topology.js'
import { ChangeRefusal } from './change-outcome.js'
import { memberOf, restoreShares, withTarget } from './member-changes.js'
import { chooseVoters, voterCandidates } from './voter-policy.js'

/* Topology changes for automatic re-replication. See docs/internals/cluster/placement.md#automatic-re-replication. */

/**
 * A topology change that puts dead members into the state `out`, so that their partitions are re-replicated to other
 * members.
 */
export interface MarkOut {
  readonly type: 'markOut'
  readonly members: readonly MemberNumber[]
  /** All members that are currently dead. They get no new replicas. */
  readonly dead: readonly MemberNumber[]
  /** Members whose disks have no free space. They get no new replicas. */
  readonly full?: readonly MemberNumber[]
  /** Time of the change, in milliseconds since 1970. */
  readonly atMs: number
}

/**
 * A topology change that assigns partitions again to members that have returned after their partitions were
 * re-replicated.
 */
export interface TakeBack {
  readonly type: 'takeBack'
  readonly members: readonly MemberNumber[]
}

export interface Maintenance {
  readonly type: 'maintenance'
  readonly members: readonly MemberNumber[]
  /** End of the maintenance window, in milliseconds since 1970. 0 ends the maintenance. */
  readonly untilMs: number
}

/** A member's outage count is reset if this long passes without the member entering the state `out`. */
const outageResetMs = 7 * 24 * 3600 * 1000
const timesMax = 255
const noOutages: Outages = { times: 0, lastAtMs: 0, partitions: 0, maintenanceUntilMs: 0 }

/**
 * Puts dead members into the state `out`, and assigns their partitions to other members. Members that no longer
 * qualify, because another change came first, are left unchanged.
 */
export function markOut(topology: Topology, { members, dead, full = [], atMs }: MarkOut): Topology {
  let next = topology
  for (const number of members) {
    const member = memberOf(topology, number)
    const before = member.outages ?? noOutages
    if (!isPlaced(member) || before.maintenanceUntilMs > atMs) continue
    const target = targetWithout(next, number, [...dead, ...full])
    if (typeof target === 'string') continue
    const times = atMs - before.lastAtMs > outageResetMs ? 1 : Math.min(before.times + 1, timesMax)
    const outages = { times, lastAtMs: atMs, partitions: heldBy(topology, number).length, maintenanceUntilMs: 0 }
    next = withMember({ ...next, target }, { ...member, state: 'out', outages })
  }
  if (next === topology) return topology
  const target = inRingOrder(next.members, next.target).map((replicas, partition) =>
    next.target[partition] === topology.target[partition] ? topology.target[partition]! : replicas,
  )
  return withLiveVoters(withTarget(next, target), dead)
}

function withLiveVoters(topology: Topology, dead: readonly MemberNumber[]): Topology {
  const eligible = voterCandidates(topology).filter(
    ({ number }) => topology.voters.includes(number) || !dead.includes(number),
  )
  const liveFirst = topology.voters.toSorted((a, b) => Number(dead.includes(a)) - Number(dead.includes(b)))
  const voters = chooseVoters(eligible, liveFirst, topology)
  // If the selection has fewer than three voters, keep the current voters for now. `renewVoters` runs later in the same
  // topology change, and decides whether to replace them.
  return voters.length < 3 ? topology : { ...topology, voters }
}

/**
 * Assigns partitions again to returned members that are still in the state `out`. Members that an operator has drained
 * or removed meanwhile are skipped.
 */
export function takeBack(topology: Topology, { members }: TakeBack): Topology {
  const out = members.filter((number) => memberOf(topology, number).state === 'out')
  return out.length === 0 ? topology : restoreShares(topology, out)
}

export function setMaintenance(topology: Topology, { members, untilMs }: Maintenance): Topology {
  return members.reduce((next, number) => {
    const member = memberOf(next, number)
    if (untilMs > 0 && !isPlaced(member))
      throw new ChangeRefusal('CASKADE_BAD_REQUEST', `the partitions of member ${number} were already re-replicated`)
    return withMember(next, { ...member, outages: { ...(member.outages ?? noOutages), maintenanceUntilMs: untilMs } })
  }, topology)
}

const withMember = (topology: Topology, member: Member): Topology => ({
  ...topology,
  members: topology.members.map((each) => (each.number === member.number ? member : each)),
})
