import type { NodeId } from './identity.js'
import type { Result } from './result.js'

/** Receives the effects of a node. The calls must return at once and must not call the node. */
export interface NodeSink {
  /** The receiver may keep the frame. The network may lose or delay it, but must not deliver it twice. */
  send(peer: NodeId, frame: Uint8Array): void
  /** The same for snapshots, on a connection of their own. Absent: they are part of the other frames. */
  sendBulk?(peer: NodeId, frame: Uint8Array): void
  /** Frames for this peer should wait: it does not take what was sent. `tick` must be called when it does. */
  isFull?(peer: NodeId): boolean
  /** Bytes have lately arrived from this peer, perhaps of a frame that is not complete yet. */
  isReceiving?(peer: NodeId): boolean
  /** Closes the connection to this peer, and drops the frames that wait for one. */
  disconnect?(peer: NodeId): void
  /** The answer to the request with this id. Called once for each request. */
  reply(id: number, result: Result): void
  /** A rare event that belongs in a log or a counter. Never called for each operation. */
  event(name: string, details: Readonly<Record<string, string | number>>): void
}
