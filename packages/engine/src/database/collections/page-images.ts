import { viewOf } from '../../bytes/bytes.js'
import { copyBytes } from '../../bytes/copy-bytes.js'

/** A little more than a write group changes before it is written. */
const capacity = 320 << 10
/** A longer page has one oversized entry, which seldom changes only in part. */
const pageBytesMax = 2048
const lengthBytes = 4

export const noImage = -1

/** Keeps copies of dirty pages as they are stored, with which `Pages` finds out what has changed. */
export class PageImages {
  readonly #bytes = new Uint8Array(capacity)
  readonly view: DataView = viewOf(this.#bytes)
  #end = 0
  #count = 0

  /** Copies a page, and returns the copy's address in `view`. Returns `noImage` if there is no room for it. */
  add(source: Uint8Array, start: number, length: number): number {
    const image = this.#end + lengthBytes
    if (length > pageBytesMax || image + length > capacity) return noImage
    this.view.setInt32(this.#end, length, true)
    this.#end = (copyBytes(source, start, start + length, this.#bytes, image) + 3) & -4
    this.#count++
    return image
  }

  lengthOf(image: number): number {
    return this.view.getInt32(image - lengthBytes, true)
  }

  /** Call it once for each image. Their memory is reused when none is left. */
  release(): void {
    if (--this.#count === 0) this.#end = 0
  }
}
