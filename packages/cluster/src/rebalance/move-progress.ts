import { desiredReplicas } from '../coordination/two-nodes.js'
import type { MemberNumber } from '../port/identity.js'
import type { Topology } from '../port/topology.js'
import { hasMoves } from './move-policy.js'
import { hasReplicas } from './partition-config-policy.js'

/** What one leader tells of the copies that it makes. */
export interface Copying {
  /** By learner: how many partitions it has got, counting parts of partitions too. */
  readonly copied: Record<MemberNumber, number>
  /** Of all snapshots since the start of the process. */
  readonly sentBytes: number
}

/** How many partitions have yet to be copied, by the member that lacks them. */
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

/** Whether every partition has the owners that it should have, and needs no earlier ones any more. */
export function hasWantedOwners(topology: Topology): boolean {
  const wanted = desiredReplicas(topology)
  return (
    !hasMoves(topology) &&
    topology.rows.every((configs, i) => configs.every((config) => hasReplicas(config, wanted[i]!)))
  )
}
