import type { ChangeId } from '../port/topology.js'
import type { ChangeRefusalCode } from './change-outcome.js'
import type { TopologyChange } from './topology-change.js'

/** A request of an administrator, or of the node itself, to change the topology. */
export interface TopologyChangeRequest {
  /** Chosen by the caller and returned with the reply, of which there is exactly one. */
  readonly id: number
  readonly change: TopologyChange
  /**
   * Must be the same for all retries of one change, through any node. If absent, a random one is used, and the change
   * cannot be retried safely.
   */
  readonly changeId?: ChangeId
  /** Monotonic milliseconds of this node. */
  readonly deadlineMs: number
}

/**
 * - CASKADE_UNCERTAIN: the change may have been made, or may still be made. Retry with the same change id.
 * - CASKADE_UNAVAILABLE: no majority of the voters answered, or the node is not a member yet. Nothing was changed.
 * - CASKADE_OVERLOADED: too many changes are waiting. Nothing was changed.
 */
export type ChangeResult =
  | { readonly status: 'ok'; readonly epoch: number }
  | {
      readonly status: 'error'
      readonly code: ChangeRefusalCode | 'CASKADE_UNCERTAIN' | 'CASKADE_UNAVAILABLE' | 'CASKADE_OVERLOADED'
      readonly message: string
    }
