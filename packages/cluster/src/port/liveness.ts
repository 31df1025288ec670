import type { MemberNumber, NodeId } from './identity.js'
import type { Now } from './now.js'

export type Verdict = 'alive' | 'suspect' | 'dead' | 'left'

/**
 * The failure detector's view of the nodes. A verdict may be wrong. It determines which nodes are contacted first and,
 * if it persists, where data is re-replicated. No acknowledged write depends on it.
 */
export interface Liveness {
  of(node: NodeId): Verdict
  /**
   * Whether the member's process has exited, or its heartbeats have stopped and probes have failed. This becomes true
   * before `of` reports the node as `dead`.
   */
  isUnreachable?(member: MemberNumber): boolean
  /** Requests an immediate probe of a node that has stopped responding. */
  probeSoon?(node: NodeId, now: Now): void
}

/** `Liveness` for nodes that run no failure detector. */
export const everyoneAlive: Liveness = { of: () => 'alive' }
