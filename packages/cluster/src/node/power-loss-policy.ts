import { bucketsInUse } from '../coordination/bucket-replicas.js'
import type { MemberNumber } from '../port/identity.js'
import type { Topology } from '../port/topology.js'

/**
 * Returns the partitions of `self` in which a bucket may have lost acknowledged writes, because a write quorum of its
 * replicas, including `self`, is among the members that have lost power together.
 */
export function partitionsHitByPowerLoss(
  topology: Topology,
  self: MemberNumber,
  lostPower: ReadonlySet<MemberNumber>,
): number[] {
  const buckets = bucketsInUse(topology)
  return [...topology.claim.keys()].filter((partition) =>
    buckets.some(({ n, w, change }) => {
      const replicas = topology.claim[partition]!.slice(0, n)
      const quorum = Math.min(change?.copiesMin ?? w, replicas.length)
      return replicas.includes(self) && replicas.filter((member) => lostPower.has(member)).length >= quorum
    }),
  )
}
