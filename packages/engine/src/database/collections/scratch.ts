import { viewOf } from '../../bytes/bytes.js'
import { copyBytes, copyWithViews, wideBytes } from '../../bytes/copy-bytes.js'

const defaultBytes = 32 << 10
export const loopedBytesMax = 64

export interface BytesWithView {
  readonly bytes: Uint8Array
  /** A view of the same memory as `bytes`. */
  readonly view: DataView
}

/**
 * Reusable buffer for assembling one key or value at a time. After an oversized use, the buffer shrinks back on the
 * next use.
 */
export class Scratch {
  bytes: Uint8Array = new Uint8Array(0)
  view: DataView = viewOf(this.bytes)

  /** Ensures that the buffer can hold `length` bytes, and returns it. The previous content may be lost. */
  withCapacity(length: number): Uint8Array {
    const capacity = Math.max(defaultBytes, length + wideBytes)
    if (this.bytes.length !== capacity) {
      this.bytes = new Uint8Array(capacity)
      this.view = viewOf(this.bytes)
    }
    return this.bytes
  }

  /**
   * Copies into the buffer at `at`, and returns the end offset. Short copies use a local loop, because the loop in
   * `copyBytes` is polymorphic and checks the array types for each byte.
   */
  copy(source: Uint8Array, start: number, end: number, at: number): number {
    const { bytes } = this
    if (end - start > loopedBytesMax) return copyBytes(source, start, end, bytes, at)
    for (let i = start; i < end; i++) bytes[at + i - start] = source[i]!
    return at + end - start
  }

  /** Copies into the buffer at `at`, and returns the end offset. It may overwrite a few bytes after that offset. */
  copyWithViews(source: BytesWithView, start: number, end: number, at: number): number {
    return copyWithViews(source.bytes, source.view, start, end, this.bytes, this.view, at)
  }
}
