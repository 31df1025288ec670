import type { ByteWriter } from '@caskade/cluster'
import {
  beginBatch,
  messageBytes,
  type PublishedMessage,
  readReceivers,
  writeMessage,
} from '../../routing/published-message-format.js'

/** A batch ends when it has so many bytes. */
const batchBytes = 256 * 1024
/** So many bytes of messages may wait for one node. */
const waitingBytesMax = 64 * 1024 * 1024
/** Estimated memory of a waiting message besides its bytes. */
const overheadBytes = 100

/** Gets the number of receivers at a node. `undefined`: the node has not confirmed the message. */
type Confirm = (receivers: number | undefined) => void

interface Batch {
  readonly bytes: ByteWriter
  readonly confirms: Confirm[]
}

/** Sends messages to one other node, in their order and each at most once. One batch is under way at a time. */
export class MessageRelay {
  readonly #request: (batch: Uint8Array) => Promise<Uint8Array | undefined>
  readonly #waiting: Batch[] = []
  #waitingBytes = 0
  #isSending = false

  /** `request` resolves to the answer of the node, or to `undefined` if none comes. */
  constructor(request: (batch: Uint8Array) => Promise<Uint8Array | undefined>) {
    this.#request = request
  }

  /** Further messages would be dropped. */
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
    // Until then, the rest of a pipeline joins the batch.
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
