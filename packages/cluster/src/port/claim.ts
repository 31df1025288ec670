import type { MemberNumber } from './identity.js'

/**
 * The owners of each partition, in ring order. The table is part of the topology, so that all nodes use the same one.
 * Immutable.
 */
export type Claim = readonly (readonly MemberNumber[])[]

/** Equal for the same owners in any order. */
export const copysetKey = (replicas: readonly MemberNumber[]): string => replicas.toSorted((a, b) => a - b).join()

/** How many partitions each member owns; members that own none are absent. */
export function loadsOf(claim: Claim): Map<MemberNumber, number> {
  const loads = new Map<MemberNumber, number>()
  for (const replicas of claim) for (const member of replicas) loads.set(member, (loads.get(member) ?? 0) + 1)
  return loads
}

/** How the owners of one partition differ between two claims. */
export interface ReplicaChange {
  partition: number
  /** Ascending. As many as in `lost`, unless the number of members or replicas changed. */
  gained: MemberNumber[]
  lost: MemberNumber[]
}

/**
 * The partitions whose owners differ between two claims over the same partitions. The order of the owners does not
 * count.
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
