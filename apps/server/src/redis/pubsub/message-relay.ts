import type { ByteWriter } from '@caskade/cluster/internal'
import {
  beginBatch,
  messageBytes,
  type PublishedMessage,
  readReceivers,
  writeMessage,
} from '../../routing/member/published-message-format.js'

/** Size at which a batch of pub/sub messages for a peer is closed and a new one begins. */
const batchBytes = 256 * 1024
/** Maximum size of the messages queued for one peer. */
const waitingBytesMax = 64 * 1024 * 1024
/** Estimated memory overhead of a queued message, excluding its bytes. */
const overheadBytes = 100

/** Called with a message's receiver count at a peer, or with `undefined` if the peer did not confirm the message. */
type Confirm = (receivers: number | undefined) => void

interface Batch {
  readonly bytes: ByteWriter
  readonly confirms: Confirm[]
}

/**
 * Sends published messages to one peer in batches, in order and at most once. One batch is in flight at a time.
 * `PubSub` owns one relay per peer.
 */
export class MessageRelay {
  readonly #request: (batch: Uint8Array) => Promise<Uint8Array | undefined>
  readonly #waiting: Batch[] = []
  #waitingBytes = 0
  #isSending = false

  /** `request` sends a batch, and resolves to the peer's response, or to `undefined` if none arrives. */
  constructor(request: (batch: Uint8Array) => Promise<Uint8Array | undefined>) {
    this.#request = request
  }

  /** Whether the queue is full, so that further messages would be dropped. */
  get isFull(): boolean {
    return this.#waitingBytes >= waitingBytesMax
  }

  send(message: PublishedMessage, confirm: Confirm): void {
    if (this.isFull) {
      confirm(undefined)
      return
    }
    let batch = this.#waiting.at(-1)
    if (batch === undefined || batch.bytes.length >= batchBytes) {
      batch = { bytes: beginBatch(), confirms: [] }
      this.#waiting.push(batch)
      this.#waitingBytes += batch.bytes.length
    }
    writeMessage(batch.bytes, message)
    batch.confirms.push(confirm)
    this.#waitingBytes += messageBytes(message) + overheadBytes
    if (this.#isSending) return
    this.#isSending = true
    // Defer sending, so that the remaining messages of a pipeline join the batch.
    queueMicrotask(() => void this.#sendAll())
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const { bytes, confirms } = this.#waiting.shift()!
      this.#waitingBytes -= bytes.length + overheadBytes * confirms.length
      const response = await this.#request(bytes.buffer.subarray(0, bytes.length))
      const receivers = response === undefined ? [] : readReceivers(response)
      for (const [i, confirm] of confirms.entries()) confirm(receivers[i])
    }
    this.#isSending = false
  }
}
