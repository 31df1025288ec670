import type { MemberNumber, NodeId } from './identity.js'
import type { Now } from './now.js'

/** Receives the messages that are off the hot path of client requests: membership, coordination, repair and moves. */
export interface ColdReceiver {
  /**
   * Handles one message. `from` is the sender of the frame, and `member` is 0 if that node is not a member yet. `body`
   * is valid only during the call.
   *
   * @throws MalformedFrameError
   */
  receive(from: NodeId, type: number, body: Uint8Array, now: Now, member: MemberNumber): void
}

/**
 * Adds a message for a `ColdReceiver` to the peer's next frame. The message type determines whether sending waits for a
 * store sync (`waitsForSync`).
 * Returns false if the peer's queue is full. A caller that will retry sets `canWait`, which lowers the queue limit.
 */
export type SendCold = (to: NodeId, type: number, body: Uint8Array, canWait?: boolean) => boolean
