import type { ReplicaStore } from '../store/replica-store.js'
import { messageType } from '../wire/message-type.js'
import { keyMessageLayout } from '../wire/replication-messages.js'

/** Size of a message header: type and body length. */
const headBytes = 5

/** Whether messages of this type begin with a `KeyMessage`. */
export const hasKey = (type: number): boolean =>
  type === messageType.get || type === messageType.replicate || type === messageType.forward

/**
 * Prefetches the records for one batch of messages, starting at offset `from` of a frame. Returns the offset at which
 * the batch ends. Malformed messages are skipped; the decoder reports them.
 */
export function prefetchKeys(store: ReplicaStore, frame: Uint8Array, from: number): number {
  if (store.announce === undefined) return frame.length
  const { partitionAt, keyLengthAt, keyAt } = keyMessageLayout
  let at = from
  for (let hasCapacity = true; hasCapacity && at + headBytes <= frame.length;) {
    const body = at + headBytes
    const keyEnd = body + keyAt + u16At(frame, body + keyLengthAt)
    if (hasKey(frame[at]!) && keyEnd <= frame.length)
      hasCapacity = store.announce(u16At(frame, body + partitionAt), frame, body + keyAt, keyEnd)
    at = body + u16At(frame, at + 1) + 0x1_0000 * u16At(frame, at + 3)
  }
  store.prefetch?.()
  return at
}

const u16At = (bytes: Uint8Array, at: number): number => bytes[at]! | (bytes[at + 1]! << 8)
