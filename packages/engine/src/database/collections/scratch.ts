import { viewOf } from '../../bytes/bytes.js'
import { copyViewed, wideBytes } from '../../bytes/copy-bytes.js'

const usualBytes = 32 << 10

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

  /** Returns where the copy ends. It may overwrite some bytes after that. */
  copyViewed(source: Pick<Scratch, 'bytes' | 'view'>, start: number, end: number, at: number): number {
    return copyViewed(source.bytes, source.view, start, end, this.bytes, this.view, at)
  }
}
