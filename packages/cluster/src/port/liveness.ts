import type { MemberNumber, NodeId } from './identity.js'
import type { Now } from './now.js'

export type Verdict = 'alive' | 'suspect' | 'dead' | 'left'

/**
 * Which nodes are worth asking. A verdict may be wrong. It affects which nodes are asked first and, if it lasts, where
 * copies are made. No acknowledged write depends on it.
 */
export interface Liveness {
  of(node: NodeId): Verdict
  /** Its heartbeats have stopped and probes have failed, or its process has ended. This is known before the verdict `dead`. */
  isUnreachable?(member: MemberNumber): boolean
  /** The node has become silent, and should be probed before its turn. */
  probeSoon?(node: NodeId, now: Now): void
}

/** For nodes without membership. */
export const everyoneAlive: Liveness = { of: () => 'alive' }
