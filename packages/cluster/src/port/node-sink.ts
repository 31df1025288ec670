import type { NodeId } from './identity.js'
import type { Result } from './result.js'

/** Receives a node's outputs: frames, replies and events. The methods must not block or call back into the node. */
export interface NodeSink {
  /**
   * Sends a frame to a peer. The sink may retain the frame. The network may lose or delay a frame, but must not deliver
   * it twice.
   */
  send(peer: NodeId, frame: Uint8Array): void
  /**
   * Sends a frame of snapshot data on a separate connection. If this method is absent, snapshots travel in ordinary
   * frames.
   */
  sendBulk?(peer: NodeId, frame: Uint8Array): void
  /**
   * Backpressure: whether the node should hold back frames because the peer is not draining its connection. `tick` must
   * be called when the connection drains.
   */
  isFull?(peer: NodeId): boolean
  /** Whether bytes have recently arrived from the peer, even if they do not form a complete frame yet. */
  isReceiving?(peer: NodeId): boolean
  /** Closes the connection to the peer, and drops the frames that are waiting for a connection. */
  disconnect?(peer: NodeId): void
  /** Delivers the result of the request with this id. Called exactly once per request. */
  reply(id: number, result: Result): void
  /** Reports a rare event for a log or a counter. Never called per operation. */
  event(name: string, details: Readonly<Record<string, string | number>>): void
}
