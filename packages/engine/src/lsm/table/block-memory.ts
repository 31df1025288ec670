import { CaskadeError, CorruptionError } from '../../errors/errors.js'
import type { ReadFile } from '../../io/storage.js'
import { covers, type FileRange, type Readahead } from './readahead.js'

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

/** A buffer that holds the range `[from, to)` of a file. */
class FileBuffer extends ScratchBuffer implements FileRange {
  from = 0
  to = 0
}

/**
 * A buffered window over part of a file, filled with `pread`. It reads ahead in either direction, so that one system
 * call serves many blocks. `loadNext` fills a second buffer, so that the cursor's current record stays valid.
 */
export class FileWindow {
  memory = new FileBuffer()
  #next: FileBuffer | undefined
  #isLoading = false
  readonly #readahead: Readahead

  constructor(readahead: Readahead) {
    this.#readahead = readahead
  }

  /** Loads the file range `[from, to)`, and returns its position in `memory`. Readahead stays within `bounds`. */
  load(file: ReadFile, from: number, to: number, bounds: FileRange, backward: boolean): number {
    const { memory } = this
    if (covers(memory, from, to)) return from - memory.from
    const next = this.#next
    if (next !== undefined && covers(next, from, to)) {
      this.memory = next
      this.#next = memory
      return from - next.from
    }
    const range = this.#advance(memory, from, to, bounds, backward)
    try {
      file.read(memory.bytes, 0, range.to - range.from, range.from)
    } catch (error) {
      if (!(error instanceof CorruptionError) || range.to - range.from === to - from) throw error
      // Retry without readahead, because the unreadable sector may lie outside the requested range.
      this.#readahead.stop()
      return this.load(file, from, to, bounds, backward)
    }
    this.#filled(file, memory, range)
    return from - memory.from
  }

  /** Prepares a later `load` of `[from, to)`. Returns a promise if that needs a disk read. */
  loadNext(file: ReadFile, from: number, to: number, bounds: FileRange, backward: boolean): Promise<void> | undefined {
    if (file.readNow === undefined || this.#isLoading || covers(this.memory, from, to)) return undefined
    this.#next ??= new FileBuffer()
    const next = this.#next
    if (covers(next, from, to)) return undefined
    const range = this.#advance(next, from, to, bounds, backward)
    try {
      if (!file.readNow(next.bytes, 0, range.to - range.from, range.from)) return this.#readLater(file, next, range)
      this.#filled(file, next, range)
    } catch (error) {
      // `load` reports the error, if the scan comes to that range.
      if (!(error instanceof CaskadeError)) throw error
    }
    return undefined
  }

  async #readLater(file: ReadFile, buffer: FileBuffer, range: FileRange): Promise<void> {
    this.#isLoading = true
    try {
      await file.readLater(buffer.bytes, 0, range.to - range.from, range.from)
      this.#filled(file, buffer, range)
    } finally {
      this.#isLoading = false
    }
  }

  /** Returns the next range to read, and empties `buffer` for it. */
  #advance(buffer: FileBuffer, from: number, to: number, bounds: FileRange, backward: boolean): FileRange {
    const readahead = this.#readahead
    readahead.advance(from, to, bounds, backward)
    buffer.to = 0
    buffer.ensure(readahead.to - readahead.from)
    return { from: readahead.from, to: readahead.to }
  }

  #filled(file: ReadFile, buffer: FileBuffer, { from, to }: FileRange): void {
    buffer.from = from
    buffer.to = to
    this.#readahead.requestFollowing(file)
  }
}

/**
 * Prefetches three cache lines from `at`, without reading past `last`, so that their misses overlap. The return value
 * is meaningless.
 */
export function touchLines(bytes: Uint8Array, at: number, last: number): number {
  return bytes[at]! ^ bytes[Math.min(at + 64, last)]! ^ bytes[Math.min(at + 128, last)]!
}
