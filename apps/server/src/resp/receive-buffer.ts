import type { RespParser } from './resp-parser.js'

const empty = Buffer.alloc(0)

/**
 * Received bytes of a connection that are still needed: `bytes[0, end)`. A chunk is parsed where it was received. Only
 * an incomplete command at its end is copied to the connection's own memory, which doubles as more arrives.
 */
export class ReceiveBuffer {
  bytes: Buffer = empty
  end = 0
  /** Size of the connection's own memory; 0: `bytes` is a received chunk. */
  capacity = 0

  add(chunk: Buffer, length: number, parser: RespParser): void {
    if (this.end > 0) this.compact(parser)
    if (this.end === 0) {
      this.bytes = chunk
      this.end = length
      return
    }
    const needed = this.end + length
    if (needed > this.capacity) {
      const known = parser.frameBytesKnown
      this.#reallocate(0, known > needed ? Math.min(2 * needed, known) : 2 * needed)
    }
    chunk.copy(this.bytes, this.end, 0, length)
    this.end = needed
  }

  /** Drops parsed bytes and moves the rest to the beginning. Returns whether any were dropped. */
  compact(parser: RespParser): boolean {
    const start = parser.frameStart
    const length = this.end - start
    if (length === 0) this.drop()
    else if (this.capacity === 0) this.#reallocate(start, length)
    else if (start > 0) this.bytes.copyWithin(0, start, this.end)
    this.end = length
    parser.moved()
    return start > 0
  }

  drop(): void {
    this.bytes = empty
    this.end = 0
    this.capacity = 0
  }

  #reallocate(start: number, capacity: number): void {
    // Small ones come from Node's pool: during a full collection, V8 marks for up to 10 ms at each new buffer.
    const buffer = Buffer.allocUnsafe(capacity)
    this.bytes.copy(buffer, 0, start, this.end)
    this.bytes = buffer
    this.capacity = capacity
  }
}
