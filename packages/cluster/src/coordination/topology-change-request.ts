import type { ChangeId } from '../port/topology.js'
import type { ChangeRefusalCode } from './change-outcome.js'
import type { TopologyChange } from './topology-change.js'

/** A request to change the topology, from an administrator or from the node itself. */
export interface TopologyChangeRequest {
  /** Request id, chosen by the caller and returned with the request's only reply. */
  readonly id: number
  readonly change: TopologyChange
  /**
   * Idempotency key, which must be the same for all retries of one change, through any node. If absent, a random id is
   * used, and the change cannot be retried safely.
   */
  readonly changeId?: ChangeId
  /** Deadline on this node's monotonic clock, in milliseconds. */
  readonly deadlineMs: number
}

/**
 * The result of a topology change. An error has either a `ChangeRefusalCode`, if the topology does not allow the
 * change, or one of these codes:
 *
 * - CASKADE_UNCERTAIN: the change may have been made, or may still be made. Retry with the same change id.
 * - CASKADE_UNAVAILABLE: no majority of the voters responded, or the node is not a member yet. Nothing was changed.
 * - CASKADE_OVERLOADED: too many changes are pending. Nothing was changed.
 */
export type ChangeResult =
  | { readonly status: 'ok'; readonly epoch: number }
  | {
      readonly status: 'error'
      readonly code: ChangeRefusalCode | 'CASKADE_UNCERTAIN' | 'CASKADE_UNAVAILABLE' | 'CASKADE_OVERLOADED'
      readonly message: string
    }
