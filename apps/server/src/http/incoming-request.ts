import { IncomingMessage } from 'node:http'
import { pushChunk } from '@caskade/engine/internal'

/** Maximum number of separate chunks that wait for a reader. */
const unreadChunksMax = 16

/**
 * A request whose unread body takes memory by its size. While a login is checked, nothing reads the body, and node:http would
 * keep a Buffer for each chunk, however small, of everything that it has received.
 */
export class IncomingRequest extends IncomingMessage {
  #unreadChunks = 0
  #joined: Buffer[] | undefined

  override push(input: Buffer | null): boolean {
    // The parser may read from a buffer that is reused. Node copies each chunk out of it, but does not promise that.
    const chunk = input !== null && input.length < input.buffer.byteLength ? Buffer.from(input) : input
    if (chunk === null) this.#pushJoined()
    else if (this.#joined !== undefined || (!this.readableFlowing && ++this.#unreadChunks > unreadChunksMax)) {
      if (this.#joined === undefined) setImmediate(() => this.#pushJoined())
      this.#joined ??= []
      pushChunk(this.#joined, chunk)
      // Pauses the socket until the body is read.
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
