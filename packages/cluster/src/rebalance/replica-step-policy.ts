import { crowdingOf } from '../placement/failure-domains.js'
import type { MemberNumber } from '../port/identity.js'
import { majorityOf, type PartitionConfig } from '../port/partition-config.js'
import type { Member } from '../port/topology.js'

export interface ReplicaStep {
  readonly add?: MemberNumber
  readonly remove?: MemberNumber
}

/**
 * Returns the next replica to add or remove on the way to `target`. Replicas are added in the zone and host that have
 * the fewest, and removed from those that have the most, so that no zone holds a majority in between.
 */
export function nextReplicaStep(
  { leader, owners }: PartitionConfig,
  target: readonly MemberNumber[],
  members: readonly Member[],
  isAlive: (member: MemberNumber) => boolean,
): ReplicaStep | undefined {
  const located = members.filter(({ number }) => owners.includes(number))
  const crowding = (member: MemberNumber): number =>
    crowdingOf(members.find(({ number }) => number === member)!, located)
  if (owners.length <= target.length) {
    const [add] = target
      .filter((member) => !owners.includes(member) && isAlive(member))
      .sort((a, b) => crowding(a) - crowding(b))
    return add === undefined ? undefined : { add }
  }
  const remove = owners
    .filter((replica) => !target.includes(replica))
    .sort(
      (a, b) =>
        Number(isAlive(a)) - Number(isAlive(b)) ||
        crowding(b) - crowding(a) ||
        Number(a === leader) - Number(b === leader),
    )[0]!
  const left = owners.filter((replica) => replica !== remove)
  return left.filter(isAlive).length >= majorityOf(left) ? { remove } : undefined
}
