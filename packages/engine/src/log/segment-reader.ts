import { viewOf } from '../bytes/bytes.js'
import { crc32 } from '../bytes/checksum.js'
import { CorruptionError } from '../errors/errors.js'
import { invariant } from '../errors/invariant.js'
import type { ReadFile, SegmentFile, Storage } from '../io/storage.js'
import { unreadableMessage } from '../io/unreadable.js'
import { diskReads, requireResident, throwMiss } from '../store-parts/disk-miss.js'
import { FrameChecksums } from './frame-checksums.js'
import { frameEnd, frameHeaderBytes, framesStart, previousAt, recordHeaderBytes } from './segment-format.js'
import { recordEnd, requireRecord, type SegmentBytes } from './segment-record.js'

/** Size of the first read for a record in an unmapped file. Most records need no second read. */
const windowBytesMin = 4096
/**
 * Maximum size at which the read buffer is kept. A buffer enlarged beyond this is replaced at the next smaller read.
 */
const retainedWindowBytesMax = 1 << 20

/**
 * With random access advised, a page fault reads one page. A blocking read therefore first requests a longer frame or
 * record as a whole.
 */
const unrequestedBytesMax = 16 << 10

/** Number of mapped bytes whose pages one `releasePages` call releases, which takes about 0.5 ms. */
const releaseStepBytes = 4 << 20

/**
 * Truncates the unused space after a file's records. It keeps at least 64 extra bytes, because `prefetch` may read that
 * far ahead, and reading past the end of a mapped file kills the process.
 */
export function truncateAfter(storage: Storage, path: string, end: number): void {
  const length = Math.ceil((end + 64) / 4096) * 4096
  if (length < storage.size(path)!) storage.append(path, length).close()
}

/** The read buffer for records in unmapped files. All files of a directory share it. */
export class ReadWindow implements SegmentBytes {
  bytes = new Uint8Array(windowBytesMin)
  view = viewOf(this.bytes)

  reserve(length: number): void {
    if (length <= this.bytes.length && this.bytes.length <= Math.max(retainedWindowBytesMax, length)) return
    this.bytes = new Uint8Array(Math.max(length, windowBytesMin))
    this.view = viewOf(this.bytes)
  }
}

/**
 * Reads single records from a file in segment format. Bitcask's `DataFile` and the record log's `RecordFile` extend it.
 * The file is reference-counted, and closed by the last `release`.
 *
 * `load` verifies the checksum of a record's frame as follows, while `loadVerified` verifies every committed record:
 * - In an unmapped file, on every read.
 * - In a mapped file, on the first read of any record in the frame.
 * - In a file that this process is writing, only if `enableVerification` was called.
 */
export class SegmentReader implements SegmentBytes {
  readonly number: number
  readonly path: string
  readonly salt: number
  /** The buffer that holds the most recently loaded record. */
  bytes: Uint8Array
  view: DataView
  /** Whether the file is complete and fsynced, and its end offset is recorded in the manifest. */
  isFinalized = false
  #extent: { readonly end: number; readonly committedEnd?: number }
  #checksums: FrameChecksums
  #source: SegmentFile | ReadFile
  #retired: SegmentFile | ReadFile | undefined
  #resident: boolean
  /**
   * Tracks which records have had their checksum verified, with one bit per 32 bytes of the file. Each checksum covers
   * a frame (write batch). Records of different frames start at least 36 bytes apart, so they never share a bit. If the
   * bitmap is `undefined`, `load` does not verify records that are in memory.
   */
  #verified: Uint8Array | undefined
  readonly #window: ReadWindow
  #references = 1
  #prefetched = 0
  #released = 0
  #isRandom = false

  constructor(
    { number, salt }: { number: number; salt: number },
    source: SegmentFile | ReadFile,
    window: ReadWindow,
    /**
     * Supplies the end offset of the file's records. For a file that is still being written, pass its writer, so that
     * `end` stays current.
     */
    extent: { readonly end: number },
  ) {
    this.number = number
    this.salt = salt
    this.#checksums = new FrameChecksums(salt)
    this.path = source.path
    this.#window = window
    this.#extent = extent
    this.#source = source
    const fileBytes = 'bytes' in source ? source.bytes : source.mapping
    this.#resident = fileBytes !== undefined
    this.bytes = fileBytes ?? window.bytes
    this.view = fileBytes === undefined ? window.view : viewOf(fileBytes)
    if (fileBytes !== undefined && !('bytes' in source)) this.#verified = new Uint8Array((extent.end >>> 8) + 1)
  }

  get end(): number {
    return this.#extent.end
  }

  /** Whether `bytes` holds the entire file, because it is mapped or being written. */
  get isResident(): boolean {
    return this.#resident
  }

  get memoryBytes(): number {
    return (this.#verified?.byteLength ?? 0) + this.#checksums.byteLength
  }

  /**
   * Marks the file as finalized, and switches reads to `source`. The writable segment stays open until `closeRetired`.
   */
  finalize(source: ReadFile): void {
    this.isFinalized = true
    this.#extent = { end: this.end }
    this.#retired = this.#source
    this.#source = source
    const fileBytes = source.mapping
    this.#resident = fileBytes !== undefined
    // Drop the reference to the writer's buffer, so that an unmapped file does not stay in memory.
    this.bytes = fileBytes ?? this.#window.bytes
    this.view = viewOf(this.bytes)
    if (fileBytes !== undefined) return
    this.#verified = undefined
    this.#checksums = new FrameChecksums(this.salt)
  }

  /** Turns the kernel's read-around off or on. Does nothing unless the file is finalized and mapped. */
  setRandom(isRandom: boolean): void {
    const source = this.#source
    if (isRandom === this.#isRandom || 'bytes' in source || source.mapping === undefined) return
    this.#isRandom = isRandom
    source.advise(0, source.size, isRandom ? 'random' : 'normal')
  }

  #request(start: number, length: number): void {
    if (length > unrequestedBytesMax) (this.#source as ReadFile).advise(start, length, 'will-need')
  }

  /**
   * Makes `load` verify checksums, which it normally skips for a file that this process is still writing. `capacity` is
   * the file's maximum size. After this call, do not `load` a record of an uncommitted batch, because it has no
   * checksum yet.
   */
  enableVerification(capacity: number): void {
    this.#verified = new Uint8Array((capacity >>> 8) + 1)
  }

  /** Lets `load` skip verification, because the caller has just verified every frame. */
  markVerified(): void {
    this.#verified = undefined
  }

  /**
   * Loads the record at file offset `offset`, and returns its position in `bytes`. The result is valid until the next
   * `load` on any file. A non-blocking read may throw a `DiskMiss`.
   */
  load(offset: number): number {
    if (!this.#resident) return this.#read(offset)
    if (!this.#isTrusted(offset)) this.#verify(this.#verified!, offset)
    else if (diskReads.checksLoaded) requireRecord(this.#source, this.view, offset)
    else if (this.#isRandom) this.#request(offset, recordEnd(this.view, offset) - offset)
    return offset
  }

  /**
   * Loads a record like `load`, but verifies its checksum even if this process wrote the record or has verified it
   * before. `from` and `to` may limit the check to a byte range of the record, as `RecordLog.read` does.
   */
  loadVerified(offset: number, from?: number, to = Infinity): number {
    // A record in an uncommitted batch has no checksum yet.
    if (offset >= (this.#extent.committedEnd ?? Infinity)) return offset
    if (!this.#resident || !this.#isTrusted(offset)) return this.load(offset)
    const frame = this.#frameOf(offset)
    const body = offset + recordHeaderBytes
    const isIntact =
      from === undefined
        ? this.#checksums.isIntact(this, frame, offset, recordEnd(this.view, offset))
        : this.#checksums.isIntact(this, frame, body + from, body + to)
    if (!isIntact) throw this.#damaged(offset)
    return offset
  }

  #isTrusted(offset: number): boolean {
    return this.#verified === undefined || (this.#verified[offset >>> 8]! & (1 << ((offset >>> 5) & 7))) !== 0
  }

  /** Whether a byte range can be accessed without SIGBUS. See `ReadFile.isReadable`. */
  isReadable(offset: number, length: number): boolean {
    return (this.#source as ReadFile).isReadable?.(offset, length) !== false
  }

  /**
   * Returns the offset of the frame (write batch) that contains the record at `offset`. The file must be mapped or
   * otherwise in memory. Throws unless the entire frame is readable.
   */
  #frameOf(offset: number): number {
    this.#checkReadable(offset, recordHeaderBytes, offset)
    const start = frameOf(this.view, offset, offset)
    if (start < framesStart || start >= offset) throw this.#damaged(offset)
    this.#checkReadable(start, frameHeaderBytes, offset)
    this.#checkReadable(start, frameHeaderBytes + this.view.getUint32(start + 4, true), offset)
    return start
  }

  #checkReadable(start: number, length: number, record: number): void {
    if (start + length > Math.min(this.end, this.bytes.length)) throw this.#damaged(record)
    if (!diskReads.mayBlock) {
      const wasLoaded = this.#wasLoaded(start, length)
      if (!wasLoaded || diskReads.checksLoaded) requireResident(this.#source, start, length, wasLoaded)
    } else if (this.#isRandom) this.#request(start, length)
    if (!this.isReadable(start, length)) throw new CorruptionError(this.path, record, unreadableMessage)
  }

  /** Whether this process has written or read a range of a mapped file, so that it is probably in memory. */
  #wasLoaded(start: number, length: number): boolean {
    return this.#verified === undefined || (this.#source as ReadFile).isLoaded?.(start, length) !== false
  }

  /** Prefetches a record into the CPU cache ahead of `load`. */
  prefetch(offset: number): void {
    if (!diskReads.mayBlock && (diskReads.checksLoaded || !this.#wasLoaded(offset, 65))) return
    // Reading the record's bytes loads them into the CPU cache. Store the result, or the compiler would remove the
    // reads.
    if (this.#resident && (this.#verified === undefined || this.isReadable(offset, 65)))
      this.#prefetched ^= this.bytes[offset]! ^ this.bytes[offset + 64]!
  }

  /** Verifies the frame of a record, and marks all its records as verified. */
  #verify(verified: Uint8Array, offset: number): void {
    const { bytes, view } = this
    const start = this.#frameOf(offset)
    const end = frameEnd(view, bytes, this.salt, start)
    if (end === 0 || !holdsRecord(view, start + frameHeaderBytes, end, offset)) throw this.#damaged(offset)
    for (let record = start + frameHeaderBytes; record < end; record = recordEnd(view, record))
      verified[record >>> 8]! |= 1 << ((record >>> 5) & 7)
  }

  #read(offset: number): number {
    const window = this.#window
    const singleFrameStart = offset - frameHeaderBytes
    if (offset + recordHeaderBytes > this.end) throw this.#damaged(offset)
    let length = Math.min(windowBytesMin, this.end - singleFrameStart)
    window.reserve(length)
    this.#fillWindow(singleFrameStart, length)
    const start = frameOf(window.view, frameHeaderBytes, offset)
    if (start < framesStart || start > singleFrameStart) throw this.#damaged(offset)
    if (start < singleFrameStart) {
      length = Math.min(windowBytesMin, this.end - start)
      this.#fillWindow(start, length)
    }
    const frameLength = frameHeaderBytes + window.view.getUint32(4, true)
    if (start + frameLength > this.end) throw this.#damaged(offset)
    if (frameLength > length) {
      window.reserve(frameLength)
      this.#fillWindow(start, frameLength)
    }
    const { bytes, view } = window
    const isIntact = view.getUint32(0, true) === crc32(bytes, view, 4, frameLength, (this.salt ^ start) >>> 0)
    if (!isIntact || !holdsRecord(view, frameHeaderBytes, frameLength, offset - start)) throw this.#damaged(offset)
    this.bytes = bytes
    this.view = view
    return offset - start
  }

  #fillWindow(offset: number, length: number): void {
    const source = this.#source as ReadFile
    if (!diskReads.mayBlock && source.readNow !== undefined) {
      if (source.readNow(this.#window.bytes, 0, length, offset)) return
      throwReadMiss(source, offset, length)
    }
    source.read(this.#window.bytes, 0, length, offset)
  }

  #damaged(offset: number): CorruptionError {
    return new CorruptionError(this.path, offset, 'a record does not match its checksum')
  }

  /**
   * Unmaps some pages of the mapping through which the file was written. Reads no longer use that mapping once
   * `finalize` has been called. Returns `false` when the rest can be left to `closeRetired`.
   */
  releaseRetiredPages(): boolean {
    const retired = this.#retired
    return (
      this.#references === 1 && retired !== undefined && 'releasePages' in retired && retired.releasePages(this.end)
    )
  }

  /**
   * Closes the handle through which the file was written. Reads no longer use that handle once `finalize` has been
   * called. If others still hold references to this reader, it does nothing, and a later `release` closes the handle.
   */
  closeRetired(): void {
    if (this.#references > 1) return
    this.#retired?.close()
    this.#retired = undefined
  }

  /**
   * Unmaps a batch of pages ahead of closing the file, which takes 0.1 ms per MiB still mapped. Returns `false` if no
   * more can be released.
   */
  releasePages(): boolean {
    const source = this.#source
    if (this.#references > 1 || this.#released >= this.end) return false
    if ('releasePages' in source) return source.releasePages(this.end)
    source.advise(this.#released, releaseStepBytes, 'dont-need')
    this.#released += releaseStepBytes
    return true
  }

  /** Keeps the file open until `release`. */
  retain(): this {
    this.#references++
    return this
  }

  /**
   * Drops a reference, and closes the file if it was the last, in which case it returns `true`. The opener holds the
   * initial reference.
   */
  release(): boolean {
    invariant(this.#references > 0, 'segment %s must not be released more often than it was retained', this.number)
    this.#references--
    this.closeRetired()
    if (this.#references > 0) return false
    this.#source.close()
    return true
  }
}

/** Throws a `DiskMiss` whose load brings a range of an unmapped file into the page cache. */
function throwReadMiss(file: ReadFile, offset: number, length: number): void {
  throwMiss(file.path, offset, length, false, () => file.readLater(Buffer.allocUnsafe(length), 0, length, offset))
}

/**
 * Returns the file offset of a record's frame. The record is at `position` in the view, and at `offset` in the file.
 */
function frameOf(view: DataView, position: number, offset: number): number {
  const frame = view.getUint32(position + previousAt, true)
  return frame === 0 ? offset - frameHeaderBytes : frame
}

/** Whether a record of the frame `[start, end)` begins at `position`. */
function holdsRecord(view: DataView, start: number, end: number, position: number): boolean {
  let record = start
  while (record < position) record = recordEnd(view, record)
  return record === position && recordEnd(view, record) <= end
}
