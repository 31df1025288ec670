import { unpooledBuffer } from '@caskade/engine/internal'
import { frameBytesMax } from '../wire/frame-format.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'

export const lengthBytes = 4

/** Returns the length prefix that precedes a frame on a connection. */
export function frameLength(frame: Uint8Array): Uint8Array {
  const length = Buffer.allocUnsafe(lengthBytes)
  length.writeUInt32LE(frame.length)
  return length
}

/** Splits the byte stream of a peer connection into length-prefixed frames. */
export class FrameStream {
  readonly #receive: (frame: Uint8Array) => void
  readonly #length = Buffer.alloc(lengthBytes)
  #lengthFilled = 0
  /** Buffer for a frame that spans several chunks. */
  #frame: Buffer | undefined
  #filled = 0

  /** The frame passed to `receive` is valid only until `receive` returns. */
  constructor(receive: (frame: Uint8Array) => void) {
    this.#receive = receive
  }

  /**
   * Consumes `chunk[0, length)` without keeping a reference to it.
   *
   * @throws MalformedFrameError if a frame length is invalid. The rest of the stream is then unreadable.
   */
  push(chunk: Buffer, length = chunk.length): void {
    let at = 0
    while (at < length) {
      if (this.#frame !== undefined) {
        const end = at + this.#frame.length - this.#filled
        this.#filled += chunk.copy(this.#frame, this.#filled, at, Math.min(end, length))
        at = end
        if (end <= length) this.#end(this.#frame)
      } else if (this.#lengthFilled === 0 && length - at >= lengthBytes) {
        at = this.#begin(chunk, at + lengthBytes, length, chunk.readUInt32LE(at))
      } else {
        this.#length[this.#lengthFilled++] = chunk[at++]!
        if (this.#lengthFilled === lengthBytes) at = this.#begin(chunk, at, length, this.#length.readUInt32LE(0))
      }
    }
  }

  /**
   * Starts a frame of `length` bytes at `at`, and delivers it if it is complete. Returns the offset of the next frame,
   * or the end of the chunk.
   */
  #begin(chunk: Buffer, at: number, chunkEnd: number, length: number): number {
    this.#lengthFilled = 0
    if (length === 0 || length > frameBytesMax)
      throw new MalformedFrameError(0, `a frame must have 1 to ${frameBytesMax} bytes, got ${length}`)
    const end = at + length
    if (end <= chunkEnd) {
      this.#receive(chunk.subarray(at, end))
      return end
    }
    this.#frame = unpooledBuffer(length)
    this.#filled = chunk.copy(this.#frame, 0, at, chunkEnd)
    return chunkEnd
  }

  #end(frame: Uint8Array): void {
    this.#frame = undefined
    this.#receive(frame)
  }
}
