import type { MemberNumber } from '../port/identity.js'
import type { Topology } from '../port/topology.js'

/**
 * A majority of two is both of them, so two nodes that vote would stop twice as often as one node. Therefore the older
 * one alone votes and owns the strong partitions. The other one keeps a copy of them, as a learner.
 */
export interface NodePair {
  readonly owner: MemberNumber
  readonly copy: MemberNumber
}

/** `undefined`: the partitions are not placed on exactly two members, or two owners are what the settings ask for. */
export function pairOf({ target, settings, rows }: Topology): NodePair | undefined {
  const placed = target[0]!
  if (placed.length !== 2 || settings.replicas === 2 || rows.length === 0) return undefined
  return { owner: Math.min(...placed), copy: Math.max(...placed) }
}

/** By strong partition: who should own it. */
export function desiredReplicas(topology: Topology): Topology['target'] {
  const pair = pairOf(topology)
  return pair === undefined ? topology.target : topology.target.map(() => [pair.owner])
}
