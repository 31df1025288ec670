import { movesWanted } from '../coordination/move-changes.js'
import { desiredReplicas } from '../coordination/two-nodes.js'
import type { MemberNumber } from '../port/identity.js'
import type { Topology } from '../port/topology.js'
import { hasMoves } from './move-policy.js'
import { hasReplicas } from './partition-config-policy.js'

/** One leader's report of its progress in copying partitions to learners. */
export interface Copying {
  /** Number of partitions copied to each learner. A partly copied partition counts as a fraction. */
  readonly copied: Record<MemberNumber, number>
  /** Total snapshot bytes sent since the process started. */
  readonly sentBytes: number
}

/** Returns, for each member, the number of strong partitions that have yet to be copied to it. */
export function copiesLeft({ rows, target }: Topology, leaders: readonly Copying[]): Map<MemberNumber, number> {
  const missing = new Map<MemberNumber, number>()
  for (let partition = 0; partition < rows.length; partition++)
    for (const member of target[partition]!)
      if (!rows[partition]!.at(-1)!.owners.includes(member)) missing.set(member, (missing.get(member) ?? 0) + 1)
  for (const [member, count] of missing) {
    const left = leaders.reduce((rest, { copied }) => rest - (copied[member] ?? 0), count)
    if (left > 0) missing.set(member, left)
    else missing.delete(member)
  }
  return missing
}

/** Returns the number of partitions whose multi-master records are moving, or have yet to. */
export const bucketMovesLeft = (topology: Topology): number => topology.moves.length + movesWanted(topology).length

/**
 * Whether rebalancing is complete: every partition has exactly its desired replicas, in all configurations that the
 * topology still lists, and no replica move is pending.
 */
export function hasWantedOwners(topology: Topology): boolean {
  const wanted = desiredReplicas(topology)
  return (
    !hasMoves(topology) &&
    topology.rows.every((configs, i) => configs.every((config) => hasReplicas(config, wanted[i]!)))
  )
}
