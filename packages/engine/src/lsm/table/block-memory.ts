import { CorruptionError } from '../../errors.js'
import type { ReadFile } from '../../io/storage.js'

/** The location of a block in memory. The object is reused, so each read overwrites it. */
export interface BlockRef {
  bytes: Uint8Array
  view: DataView
  start: number
  length: number
}

const nothing = new Uint8Array(0)
const nothingView = new DataView(nothing.buffer)

export function newBlockRef(): BlockRef {
  return { bytes: nothing, view: nothingView, start: 0, length: 0 }
}

/** A reusable buffer that grows on demand. */
export class ScratchBuffer {
  bytes: Uint8Array = nothing
  view: DataView = nothingView

  ensure(length: number): void {
    if (length <= this.bytes.length) return
    this.bytes = Buffer.allocUnsafeSlow(Math.max(length, Math.min(this.bytes.length * 2, length + 64 * 1024)))
    this.view = new DataView(this.bytes.buffer)
  }
}

/**
 * A buffered window over part of a file, filled with `pread`. It reads ahead in either direction, so that one system
 * call serves many blocks.
 */
export class FileWindow {
  readonly memory = new ScratchBuffer()
  #aheadBytes: number
  #from = 0
  #to = 0

  /** `aheadBytes` is the readahead size. With 0, only the requested bytes are read. */
  constructor(aheadBytes: number) {
    this.#aheadBytes = aheadBytes
  }

  /**
   * Loads the file range `[offset, offset + length)`, and returns its position in `memory`. Readahead stays within
   * `[minOffset, maxOffset)`.
   */
  load(
    file: ReadFile,
    offset: number,
    length: number,
    minOffset: number,
    maxOffset: number,
    backward: boolean,
  ): number {
    const end = offset + length
    if (offset < this.#from || end > this.#to) {
      const from = backward ? Math.max(minOffset, Math.min(offset, end - this.#aheadBytes)) : offset
      const to = backward ? end : Math.min(maxOffset, Math.max(end, offset + this.#aheadBytes))
      this.#to = 0
      this.memory.ensure(to - from)
      try {
        file.read(this.memory.bytes, 0, to - from, from)
      } catch (error) {
        if (!(error instanceof CorruptionError) || to - from === length) throw error
        // Retry without readahead, because the unreadable sector may lie outside the requested range.
        this.#aheadBytes = 0
        return this.load(file, offset, length, minOffset, maxOffset, backward)
      }
      this.#from = from
      this.#to = to
    }
    return offset - this.#from
  }
}

/**
 * Prefetches three cache lines from `at`, without reading past `last`, so that their misses overlap. The return value
 * is meaningless.
 */
export function touchLines(bytes: Uint8Array, at: number, last: number): number {
  return bytes[at]! ^ bytes[Math.min(at + 64, last)]! ^ bytes[Math.min(at + 128, last)]!
}
