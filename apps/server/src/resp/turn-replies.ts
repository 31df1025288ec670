import { viewOf, wideBytes } from '@caskade/engine'
import type { ReplyWriter } from '../redis/reply-writer.js'

export interface ReplySender {
  /** The bytes are valid until it returns. */
  send(bytes: Buffer, start: number, end: number): void
}

const turnBytes = 1024 * 1024
/** Larger replies are not copied. */
const replyBytesMax = 16 * 1024

/**
 * Collects the replies of one turn of the event loop and sends them together at its end, as Redis does. A write to a
 * sleeping client wakes it, which costs several microseconds; with all writes together only the first one pays (50
 * clients on one core with pipeline 16: 25 % more commands per second).
 */
export class TurnReplies {
  readonly #bytes = Buffer.allocUnsafeSlow(turnBytes + wideBytes)
  readonly #view = viewOf(this.#bytes)
  #end = 0
  #senders: ReplySender[] = []
  #ends: number[] = []

  /** Copies the replies. False: they are too long; send them now. */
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
