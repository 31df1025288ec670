import type { NodeId } from '../port/identity.js'
import type { Verdict } from '../port/liveness.js'

/**
 * Identifies the latest statement of a node that it is alive. SWIM calls it the incarnation number, which only the node
 * itself raises. Here it has four parts: the incarnation from the topology, the number of process starts (`boot`, kept
 * on disk), a random number of the process, and the refutations of this process. So a restarted node is alive without
 * having to refute, and a node that hears of a later process of itself knows that its disk is an old copy.
 */
export interface AliveVersion {
  readonly incarnation: number
  readonly boot: number
  /** Random, chosen by the process. */
  readonly run: number
  readonly refutation: number
}

/** What is said about one node. */
export interface GossipUpdate extends AliveVersion {
  readonly id: NodeId
  readonly verdict: Verdict
  readonly address: string
  /** For a suspicion: the node whose own probe failed. Only different accusers confirm a suspicion. */
  readonly accuser: NodeId
}

export const noNodeId: NodeId = '0'.repeat(16)

const ranks: Record<Verdict, number> = { alive: 0, suspect: 1, dead: 2, left: 3 }

export const compareAliveVersions = (a: AliveVersion, b: AliveVersion): number =>
  a.incarnation - b.incarnation || a.boot - b.boot || a.run - b.run || a.refutation - b.refutation

/**
 * The later assertion wins; with equal ones, the worse verdict. This order is total, so nodes that have received the
 * same rumours agree.
 */
export function supersedes(update: GossipUpdate, known: GossipUpdate): boolean {
  const order = compareAliveVersions(update, known)
  return order > 0 || (order === 0 && ranks[update.verdict] > ranks[known.verdict])
}

/** Whether `other` comes from the same incarnation as `own`, but from a process that `own`'s disk does not know of. */
export const isLaterProcess = (other: AliveVersion, own: AliveVersion): boolean =>
  other.incarnation === own.incarnation && (other.boot > own.boot || (other.boot === own.boot && other.run !== own.run))
