import type { NodeId } from '../port/identity.js'
import type { Verdict } from '../port/liveness.js'

/**
 * The version of a node's claim to be alive. Like SWIM's incarnation number, only the node itself raises it. Versions
 * are compared by four fields in order: the node's incarnation in the topology, its number of process starts (`boot`,
 * kept on disk), a random process id, and the number of suspicions that this process has refuted.
 *
 * A restart raises the version, so the node counts as alive again without a refutation. If gossip about a node shows
 * more process starts than its own disk does, the node knows that its disk is an old copy.
 */
export interface AliveVersion {
  readonly incarnation: number
  readonly boot: number
  /** Random id of the process. */
  readonly run: number
  readonly refutation: number
}

/** A gossiped statement that one node is alive, suspect, dead or has left. */
export interface GossipUpdate extends AliveVersion {
  readonly id: NodeId
  readonly verdict: Verdict
  readonly address: string
  /**
   * If the verdict is `suspect`, the node that sent the unanswered probe. Only distinct accusers confirm a suspicion.
   */
  readonly accuser: NodeId
}

export const noNodeId: NodeId = '0'.repeat(16)

const ranks: Record<Verdict, number> = { alive: 0, suspect: 1, dead: 2, left: 3 }

export const compareAliveVersions = (a: AliveVersion, b: AliveVersion): number =>
  a.incarnation - b.incarnation || a.boot - b.boot || a.run - b.run || a.refutation - b.refutation

/**
 * Whether `update` overrides `known`. The update with the higher `AliveVersion` wins. For equal versions, the later
 * state in the order alive, suspect, dead, left wins. This order is total, so nodes that have received the same updates
 * agree.
 */
export function supersedes(update: GossipUpdate, known: GossipUpdate): boolean {
  const order = compareAliveVersions(update, known)
  return order > 0 || (order === 0 && ranks[update.verdict] > ranks[known.verdict])
}

/**
 * Whether `other` reveals a newer or rival process of this node, compared with this process (`own`). Such a process has
 * the same incarnation number, and either more process starts (`boot`), or as many starts but another process id
 * (`run`).
 */
export const isLaterProcess = (other: AliveVersion, own: AliveVersion): boolean =>
  other.incarnation === own.incarnation && (other.boot > own.boot || (other.boot === own.boot && other.run !== own.run))
