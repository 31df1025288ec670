import type { Claim } from '../port/claim.js'
import type { MemberNumber } from '../port/identity.js'

/** The replicas that one partition gains and loses between two replica placements (`Claim`). */
interface ReplicaChange {
  partition: number
  /**
   * The added replicas, in ascending order. Has the same length as `lost`, unless the member count or replication
   * factor changed.
   */
  gained: MemberNumber[]
  lost: MemberNumber[]
}

/**
 * Lists the partitions whose replica sets differ between two placements with the same partition count. Replica order is
 * ignored.
 */
export function replicaChanges(from: Claim, to: Claim): ReplicaChange[] {
  const changes: ReplicaChange[] = []
  for (const [partition, after] of to.entries()) {
    const before = from[partition] ?? []
    const gained = after.filter((member) => !before.includes(member)).sort((a, b) => a - b)
    const lost = before.filter((member) => !after.includes(member)).sort((a, b) => a - b)
    if (gained.length > 0 || lost.length > 0) changes.push({ partition, gained, lost })
  }
  return changes
}
