import { viewOf } from '../../bytes/bytes.js'
import { copyBytes, copyWithViews, wideBytes } from '../../bytes/copy-bytes.js'

const defaultBytes = 32 << 10
export const loopedBytesMax = 64

export interface BytesWithView {
  readonly bytes: Uint8Array
  /** Of `bytes`. */
  readonly view: DataView
}

/** Memory in which one key or value after another is put together. That for a long one is not kept. */
export class Scratch {
  bytes: Uint8Array = new Uint8Array(0)
  view: DataView = viewOf(this.bytes)

  /** Returns `bytes`, whose content may be lost. */
  withCapacity(length: number): Uint8Array {
    const capacity = Math.max(defaultBytes, length + wideBytes)
    if (this.bytes.length !== capacity) {
      this.bytes = new Uint8Array(capacity)
      this.view = viewOf(this.bytes)
    }
    return this.bytes
  }

  /** As `copyBytes`, whose loop sees all kinds of arrays, and so checks the kinds for each byte. */
  copy(source: Uint8Array, start: number, end: number, at: number): number {
    const { bytes } = this
    if (end - start > loopedBytesMax) return copyBytes(source, start, end, bytes, at)
    for (let i = start; i < end; i++) bytes[at + i - start] = source[i]!
    return at + end - start
  }

  /** Returns where the copy ends. It may overwrite some bytes after that. */
  copyWithViews(source: BytesWithView, start: number, end: number, at: number): number {
    return copyWithViews(source.bytes, source.view, start, end, this.bytes, this.view, at)
  }
}
