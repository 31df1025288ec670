import { viewOf, wideBytes } from '@caskade/engine'
import type { ReplyWriter } from '../redis/reply-writer.js'

export interface ReplySender {
  /** Sends `bytes[start, end)`. The bytes are valid only during the call. */
  send(bytes: Buffer, start: number, end: number): void
}

const turnBytes = 1024 * 1024
/** Maximum size of the replies that `add` copies. Larger replies are sent directly. */
const replyBytesMax = 16 * 1024

/**
 * Collects the replies of all connections during one event loop turn, and sends them at its end, as Redis does. A write
 * to a sleeping client wakes that client, which takes several microseconds. With batched writes, only the first incurs
 * this cost (25 % more commands per second for 50 clients on one core with pipeline 16).
 */
export class TurnReplies {
  readonly #bytes = Buffer.allocUnsafeSlow(turnBytes + wideBytes)
  readonly #view = viewOf(this.#bytes)
  #end = 0
  #senders: ReplySender[] = []
  #ends: number[] = []

  /**
   * Queues a copy of the replies in `out`. Returns false if they are too long, in which case the caller must send them.
   */
  add(sender: ReplySender, out: ReplyWriter): boolean {
    const { length } = out
    if (length > replyBytesMax) return false
    if (this.#end + length > turnBytes) this.flush()
    if (this.#end === 0) setImmediate(() => this.flush())
    out.copyTo(this.#bytes, this.#view, this.#end)
    this.#end += length
    this.#senders.push(sender)
    this.#ends.push(this.#end)
    return true
  }

  flush(): void {
    const senders = this.#senders
    const ends = this.#ends
    if (senders.length === 0) return
    this.#senders = []
    this.#ends = []
    let start = 0
    for (let i = 0; i < senders.length; i++) {
      const end = ends[i]!
      senders[i]!.send(this.#bytes, start, end)
      start = end
    }
    this.#end = 0
  }
}
