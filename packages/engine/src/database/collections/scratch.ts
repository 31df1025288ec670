import { viewOf } from '../../bytes/bytes.js'
import { copyBytes, copyViewed, wideBytes } from '../../bytes/copy-bytes.js'

const usualBytes = 32 << 10
export const loopedBytesMax = 64

export interface Viewed {
  readonly bytes: Uint8Array
  /** Of `bytes`. */
  readonly view: DataView
}

/** Memory in which one key or value after another is put together. That for a long one is not kept. */
export class Scratch {
  bytes: Uint8Array = new Uint8Array(0)
  view: DataView = viewOf(this.bytes)

  /** Returns `bytes`, whose content may be lost. */
  withRoom(length: number): Uint8Array {
    const wanted = Math.max(usualBytes, length + wideBytes)
    if (this.bytes.length !== wanted) {
      this.bytes = new Uint8Array(wanted)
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
  copyViewed(source: Viewed, start: number, end: number, at: number): number {
    return copyViewed(source.bytes, source.view, start, end, this.bytes, this.view, at)
  }
}
