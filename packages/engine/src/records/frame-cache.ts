import { viewOf } from '../bytes/bytes.js'
import type { Storage } from '../io/storage.js'
import { frameHeaderBytes } from '../log/segment-format.js'
import { recordEnd, type SegmentBytes } from '../log/segment-record.js'
import type { RecordFile } from './record-file.js'

/**
 * A sparse copy of a segment file that holds each cached frame (checksummed commit) at its file offset. Untouched
 * memory pages use no physical memory.
 */
interface CachedFile extends SegmentBytes {
  /** Bitmap with one bit per 32 bytes of the file. A set bit means that the record starting there is cached. */
  readonly cachedBits: Uint8Array
  wasRead: boolean
}

const filesMax = 4

/**
 * Caches verified frames (checksummed commits) of unmapped segment files while they are being read. In a cluster's
 * replicated log, one frame holds records of many partitions, but a lagging node is sent one partition at a time.
 * Without the cache, a frame would be read and decrypted once for each of its records.
 */
export class FrameCache {
  readonly #storage: Storage
  readonly #files = new Map<RecordFile, CachedFile>()
  #stopTimer: (() => void) | undefined

  constructor(storage: Storage) {
    this.#storage = storage
  }

  /**
   * Caches the verified frame that contains the record at `offset`, and returns the cached file. Returns `undefined` if
   * the cache is full, in which case the caller reads the file directly.
   */
  load(file: RecordFile, offset: number): SegmentBytes | undefined {
    const cached = this.#files.get(file) ?? this.#add(file)
    if (cached === undefined) return undefined
    const { bytes, view, cachedBits } = cached
    cached.wasRead = true
    if ((cachedBits[offset >>> 8]! & (1 << ((offset >>> 5) & 7))) !== 0) return cached
    // `file.load` puts the checksummed frame at the start of the file's read buffer, and returns the record's offset
    // within the frame.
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
    this.#stopTimer ??= this.#storage.every(1000, () => this.#dropIdle())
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
