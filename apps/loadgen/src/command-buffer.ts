/**
 * A connection's reusable send buffer: requests are encoded into it and sent in one write. The pipeline depth bounds
 * its size.
 */
export class CommandBuffer {
  bytes: Buffer
  length = 0

  constructor(bytes = 16 * 1024) {
    this.bytes = Buffer.allocUnsafeSlow(bytes)
  }

  reserve(count: number): void {
    const needed = this.length + count
    if (needed <= this.bytes.length) return
    const larger = Buffer.allocUnsafeSlow(Math.max(needed, this.bytes.length * 2))
    this.bytes.copy(larger, 0, 0, this.length)
    this.bytes = larger
  }

  /**
   * Appends bytes, for which the caller must have called `reserve`. A loop is faster than a native copy for the few
   * dozen bytes of a command header.
   */
  append(part: Uint8Array): void {
    const bytes = this.bytes
    let at = this.length
    for (let i = 0; i < part.length; i++) bytes[at++] = part[i]!
    this.length = at
  }

  appendText(text: string): void {
    this.reserve(text.length)
    this.length += this.bytes.write(text, this.length, 'latin1')
  }

  /** Switches to a new, empty buffer, because a pending socket write still references the old one. */
  release(): void {
    this.bytes = Buffer.allocUnsafeSlow(this.bytes.length)
    this.length = 0
  }
}
