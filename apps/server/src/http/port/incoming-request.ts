import { IncomingMessage } from 'node:http'
import { pushChunk } from '@caskade/engine/internal'

/** Maximum number of unread chunks to buffer individually. Further chunks are joined. */
const unreadChunksMax = 16

/**
 * An `IncomingMessage` that joins unread body chunks, so that its memory use is proportional to the body's size.
 * Nothing reads the body while a login is being checked, and node:http would keep a separate Buffer for every received
 * chunk, however small.
 */
export class IncomingRequest extends IncomingMessage {
  /**
   * Whether the parser took the request for an offer to upgrade the protocol. It then drops the rest of the input that
   * it was given, and reports no error in the next request's headers, so the connection must not be used again.
   */
  declare offersUpgrade: boolean
  #unreadChunks = 0
  #joined: Buffer[] | undefined
  declare private isUpgrade: boolean | null

  get upgrade(): boolean | null {
    return this.isUpgrade
  }

  /** node:http sets this to the parser's verdict, and clears it again before it passes the request on. */
  set upgrade(isUpgrade: boolean | null) {
    this.isUpgrade = isUpgrade
    this.offersUpgrade ||= isUpgrade === true
  }

  override push(input: Buffer | null): boolean {
    // Copy a chunk that is a view into a larger buffer, because that buffer may be reused. This is a precaution: Node
    // passes a fresh copy of each chunk, but does not guarantee that.
    const chunk = input !== null && input.length < input.buffer.byteLength ? Buffer.from(input) : input
    if (chunk === null) this.#pushJoined()
    else if (this.#joined !== undefined || (!this.readableFlowing && ++this.#unreadChunks > unreadChunksMax)) {
      if (this.#joined === undefined) setImmediate(() => this.#pushJoined())
      this.#joined ??= []
      pushChunk(this.#joined, chunk)
      // Returning false pauses the socket until the body is read.
      return false
    }
    return super.push(chunk)
  }

  #pushJoined(): void {
    const joined = this.#joined
    this.#joined = undefined
    if (joined !== undefined) super.push(Buffer.concat(joined))
  }
}
