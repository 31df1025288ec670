import type { Writable } from 'node:stream'
import { joinChunks, joinedChunkBytes, pushChunk } from '@caskade/engine/internal'

/**
 * Writes replies to a socket, and joins short ones while the socket is busy. A socket allocates several objects for
 * each queued write, which the byte-based memory limits would not count. This class buffers less than 4 KiB, and only
 * while the socket has queued writes.
 */
export class SocketWriter {
  readonly #socket: Writable
  readonly #held: Buffer[] = []
  readonly #afterWrite: () => void
  #heldBytes = 0

  /** `onWritten` is called whenever the kernel has accepted a queued write. */
  constructor(socket: Writable, onWritten?: () => void) {
    this.#socket = socket
    this.#afterWrite = () => {
      this.flush()
      onWritten?.()
    }
  }

  /** Whether the kernel has accepted all written bytes. */
  get isIdle(): boolean {
    return this.#heldBytes === 0 && this.#socket.writableLength === 0
  }

  /** Writes or buffers `bytes`, which the caller must not change afterwards. */
  write(bytes: Buffer): void {
    if (bytes.length >= joinedChunkBytes || this.#socket.writableLength === 0) {
      this.flush()
      this.#socket.write(bytes, this.#afterWrite)
      return
    }
    pushChunk(this.#held, bytes)
    this.#heldBytes += bytes.length
    if (this.#heldBytes >= joinedChunkBytes) this.flush()
  }

  /** Passes the buffered bytes to the socket. Call before ending the socket. */
  readonly flush = (): void => {
    if (this.#heldBytes === 0) return
    const bytes = joinChunks(this.#held.splice(0), this.#heldBytes)
    this.#heldBytes = 0
    if (this.#socket.writable) this.#socket.write(bytes, this.#afterWrite)
  }
}
