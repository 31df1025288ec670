import type { NodeId } from './identity.js'

export type Verdict = 'alive' | 'suspect' | 'dead' | 'left'

/**
 * Which nodes are worth asking. A verdict may be wrong. It only affects which nodes are asked first, never who owns
 * data.
 */
export interface Liveness {
  of(node: NodeId): Verdict
}

/** For nodes without membership. */
export const everyoneAlive: Liveness = { of: () => 'alive' }
