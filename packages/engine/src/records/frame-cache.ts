import { viewOf } from '../bytes/bytes.js'
import type { Storage } from '../io/storage.js'
import { frameHeaderBytes } from '../log/segment-format.js'
import { recordEnd, type SegmentBytes } from '../log/segment-record.js'
import type { RecordFile } from './record-file.js'

/** The frames that were read of one file, at their offsets. The rest is never touched, and so takes no memory. */
interface CachedFile extends SegmentBytes {
  /** One bit for 32 bytes: a record that begins there is cached. */
  readonly cachedBits: Uint8Array
  wasRead: boolean
}

const filesMax = 4

/**
 * Keeps verified frames while their unmapped file is being read. A frame has the records of many partitions, and a node that catches
 * up is sent one partition after the other. Without this, each frame would be read and decrypted once for each of its records.
 */
export class FrameCache {
  readonly #storage: Storage
  readonly #files = new Map<RecordFile, CachedFile>()
  #stopTimer: (() => void) | undefined

  constructor(storage: Storage) {
    this.#storage = storage
  }

  /** The file with the verified record at `offset`. `undefined`: there is no room, so the caller reads it by itself. */
  load(file: RecordFile, offset: number): SegmentBytes | undefined {
    const cached = this.#files.get(file) ?? this.#add(file)
    if (cached === undefined) return undefined
    const { bytes, view, cachedBits } = cached
    cached.wasRead = true
    if ((cachedBits[offset >>> 8]! & (1 << ((offset >>> 5) & 7))) !== 0) return cached
    // The frame is at the beginning of the file's window.
    const start = offset - file.load(offset)
    const length = frameHeaderBytes + file.view.getUint32(4, true)
    bytes.set(file.bytes.subarray(0, length), start)
    for (let record = start + frameHeaderBytes; record < start + length; record = recordEnd(view, record))
      cachedBits[record >>> 8]! |= 1 << ((record >>> 5) & 7)
    return cached
  }

  #add(file: RecordFile): CachedFile | undefined {
    if (this.#files.size >= filesMax) return undefined
    const bytes = new Uint8Array(file.end)
    const cached = { bytes, view: viewOf(bytes), cachedBits: new Uint8Array((file.end >>> 8) + 1), wasRead: true }
    this.#files.set(file, cached)
    this.#stopTimer ??= this.#storage.everySecond(() => this.#dropIdle())
    return cached
  }

  #dropIdle(): void {
    for (const [file, cached] of this.#files) {
      if (!cached.wasRead) this.#files.delete(file)
      cached.wasRead = false
    }
    if (this.#files.size === 0) this.clear()
  }

  clear(): void {
    this.#files.clear()
    this.#stopTimer?.()
    this.#stopTimer = undefined
  }
}
