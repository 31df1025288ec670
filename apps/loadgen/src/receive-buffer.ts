/**
 * Keeps a copy of an incomplete reply until the rest arrives. Chunks that end between replies are parsed without a
 * copy.
 */
export class ReceiveBuffer {
  #partial: Buffer = Buffer.alloc(0)
  #partialBytes = 0

  /** Discards the incomplete reply of a closed connection. */
  clear(): void {
    this.#partialBytes = 0
  }

  /**
   * Calls `parse` with the buffered bytes followed by `chunk[0, length)`. `parse` returns the offset of the first
   * incomplete reply, and must not retain the bytes.
   */
  receive(chunk: Buffer, length: number, parse: (bytes: Buffer, end: number) => number): void {
    if (this.#partialBytes > 0) {
      this.#append(chunk, length)
      const end = this.#partialBytes
      const from = parse(this.#partial, end)
      this.#partial.copyWithin(0, from, end)
      this.#partialBytes = end - from
      return
    }
    const from = parse(chunk, length)
    if (from < length) this.#append(chunk.subarray(from), length - from)
  }

  #append(bytes: Buffer, length: number): void {
    const needed = this.#partialBytes + length
    if (this.#partial.length < needed) {
      const larger = Buffer.allocUnsafeSlow(Math.max(4096, needed * 2))
      this.#partial.copy(larger, 0, 0, this.#partialBytes)
      this.#partial = larger
    }
    bytes.copy(this.#partial, this.#partialBytes, 0, length)
    this.#partialBytes = needed
  }
}
