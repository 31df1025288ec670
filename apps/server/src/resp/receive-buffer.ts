import { ownedBuffer } from '@caskade/engine'
import type { RespParser } from './resp-parser.js'

const empty = Buffer.alloc(0)

/**
 * The received bytes that a connection still needs: `bytes[0, end)`. A chunk is parsed in place, in the buffer that it
 * was read into. Only an unparsed remainder is copied to the connection's own buffer, which doubles in size as more
 * arrives.
 */
export class ReceiveBuffer {
  bytes: Buffer = empty
  end = 0
  /** Size of the connection's own buffer, or 0 if it has none and `bytes` is the buffer that the socket read into. */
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
    // Small buffers share a slab. That matters during a full garbage collection, when each newly allocated buffer makes
    // V8 do up to 10 ms of marking work. A slice of Node's pool would let an idle connection hold 64 KiB.
    const buffer = ownedBuffer(capacity)
    this.bytes.copy(buffer, 0, start, this.end)
    this.bytes = buffer
    this.capacity = capacity
  }
}
