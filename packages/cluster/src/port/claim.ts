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
