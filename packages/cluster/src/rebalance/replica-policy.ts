import type { MemberNumber } from '../port/identity.js'
import type { Member, Topology } from '../port/topology.js'
import type { LivenessView } from './partition-config-policy.js'

/**
 * How long a member that is being removed must be dead before its replicas count as lost. The delay allows for a
 * restart.
 */
const giveUpAfterMs = 120_000

const memberOf = ({ members }: Topology, number: MemberNumber): Member | undefined =>
  members.find((member) => member.number === number)

/**
 * Whether the member's replicas count as permanently lost, so that no repair waits for them. They do if the member was
 * removed, or is being removed and has been dead for `giveUpAfterMs`.
 */
export function isGivenUp(topology: Topology, { deadForMs }: LivenessView, number: MemberNumber): boolean {
  const state = memberOf(topology, number)?.state ?? 'removed'
  return state === 'removed' || (state === 'leaving' && (deadForMs(number) ?? 0) >= giveUpAfterMs)
}

/**
 * Returns the replicas and learners of a partition for which journal entries are retained. A dead member is included
 * until `recopyAfterMs` has passed and its maintenance window has ended.
 */
export function awaitedReplicas(
  topology: Topology,
  liveness: LivenessView,
  partition: number,
  recopyAfterMs: number,
  wallMs: number,
): MemberNumber[] {
  const replicas = new Set([...topology.rows[partition]!.at(-1)!.owners, ...topology.target[partition]!])
  return [...replicas].filter((number) => {
    const deadMs = liveness.deadForMs(number)
    if (deadMs === undefined) return true
    const member = memberOf(topology, number)
    if (isGivenUp(topology, liveness, number) || member?.state === 'out') return false
    return deadMs < recopyAfterMs || wallMs < (member?.outages?.maintenanceUntilMs ?? 0)
  })
}
