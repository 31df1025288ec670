import type { Writable } from 'node:stream'
import { joinedChunkBytes, pushChunk } from '@caskade/engine/internal'

/**
 * Writes replies to a socket, and joins short ones while it is busy. A socket keeps several objects for each write, and
 * the limits count only bytes. Less than 4 KiB are held here, and only while `writableLength` is not 0.
 */
export class SocketWriter {
  readonly #socket: Writable
  readonly #held: Buffer[] = []
  #heldBytes = 0

  constructor(socket: Writable) {
    this.#socket = socket
  }

  /** Whether the kernel has taken all that was written. */
  get isIdle(): boolean {
    return this.#heldBytes === 0 && this.#socket.writableLength === 0
  }

  /** The bytes must not change afterwards. */
  write(bytes: Buffer): void {
    if (bytes.length >= joinedChunkBytes || this.#socket.writableLength === 0) {
      this.flush()
      this.#socket.write(bytes, this.flush)
      return
    }
    pushChunk(this.#held, bytes)
    this.#heldBytes += bytes.length
    if (this.#heldBytes >= joinedChunkBytes) this.flush()
  }

  /** Call it before the socket is ended. */
  readonly flush = (): void => {
    if (this.#heldBytes === 0) return
    const bytes = Buffer.concat(this.#held.splice(0), this.#heldBytes)
    this.#heldBytes = 0
    if (this.#socket.writable) this.#socket.write(bytes, this.flush)
  }
}
