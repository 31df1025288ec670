import { bucketsInUse } from '../coordination/bucket-replicas.js'
import type { MemberNumber } from '../port/identity.js'
import type { Bucket, Topology } from '../port/topology.js'

/**
 * Returns the buckets that may have lost acknowledged writes in the partition, because a write quorum of their
 * replicas, including `self`, is among the members that have lost power together.
 */
export function bucketsHitByPowerLoss(
  topology: Topology,
  partition: number,
  self: MemberNumber,
  lostPower: ReadonlySet<MemberNumber>,
): Bucket[] {
  return bucketsInUse(topology).filter(({ n, w, change }) => {
    const replicas = topology.claim[partition]!.slice(0, n)
    const quorum = Math.min(change?.copiesMin ?? w, replicas.length)
    return replicas.includes(self) && replicas.filter((member) => lostPower.has(member)).length >= quorum
  })
}
