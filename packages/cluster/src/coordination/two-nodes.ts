import type { MemberNumber } from '../port/identity.js'
import type { Topology } from '../port/topology.js'

/**
 * The roles in a two-node cluster. A majority of two needs both nodes, so with two voters the cluster would stop twice
 * as often as a single node. The older member (`owner`) is therefore the only voter, and the only voting replica of the
 * strong partitions. The other member (`copy`) replicates them as a learner.
 */
export interface NodePair {
  readonly owner: MemberNumber
  readonly copy: MemberNumber
}

/**
 * Returns which member of a two-node cluster is the voter (`owner`), and which is the learner (`copy`). Returns
 * `undefined` if there are no strong partitions, if they are not placed on exactly two members, or if the replication
 * factor is 2.
 */
export function pairOf({ target, settings, rows }: Topology): NodePair | undefined {
  const placed = target[0]!
  if (placed.length !== 2 || settings.replicas === 2 || rows.length === 0) return undefined
  return { owner: Math.min(...placed), copy: Math.max(...placed) }
}

/** Returns the desired voting replicas of each strong partition. */
export function desiredReplicas(topology: Topology): Topology['target'] {
  const pair = pairOf(topology)
  return pair === undefined ? topology.target : topology.target.map(() => [pair.owner])
}
