/*
 * The peer requests with which a node tracks keys at their leader. They are JSON objects. Keys include their database
 * prefix, and are decoded as latin1. See docs/internals/server.md#tracking-format.
 */

/** Size of the keys at which a request or response is full. */
export const batchBytes: number = 256 * 1024
/** Estimated size of a key in a message, excluding the key itself. */
export const listedKeyBytes = 8

/** Changes a subscription at a leader, and fetches the keys that have changed. */
export interface TrackingRequest {
  readonly about: 'tracking'
  readonly node: number
  /** Identifies the subscription. */
  readonly id: string
  /** Counts the subscription's requests from 0. Request 0 replaces the node's earlier subscription. */
  readonly sequence: number
  /** The keys to stop watching. The leader processes them before `watch`. */
  readonly forget: readonly string[]
  readonly watch: readonly string[]
}

/** The leader sends no response if it does not know the subscription, or has missed one of its requests. */
export interface TrackingResponse {
  /** Each key that may have changed, with the `writer` of `Watcher.changed`. */
  readonly changed: readonly (readonly [key: string, writer: number])[]
  readonly hasMore: boolean
}

/** Asks a node to send its next request now, because keys have changed. It may be lost. */
export interface TrackingHint {
  readonly about: 'tracking-hint'
  readonly leader: number
}
