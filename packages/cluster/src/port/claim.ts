import type { MemberNumber } from './identity.js'

/**
 * Replica placement: the replicas of each partition, in ring order. The table is immutable, and is part of the topology
 * so that all nodes use the same placement.
 */
export type Claim = readonly (readonly MemberNumber[])[]

/** Returns a key that is equal for the same set of replicas in any order. */
export const copysetKey = (replicas: readonly MemberNumber[]): string => replicas.toSorted((a, b) => a - b).join()

/** Counts the partitions that each member replicates. Members without partitions are omitted. */
export function loadsOf(claim: Claim): Map<MemberNumber, number> {
  const loads = new Map<MemberNumber, number>()
  for (const replicas of claim) for (const member of replicas) loads.set(member, (loads.get(member) ?? 0) + 1)
  return loads
}

/** The replicas that one partition gains and loses between two replica placements (`Claim`). */
export interface ReplicaChange {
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
