import { viewOf } from '../bytes/bytes.js'
import { crc32 } from '../bytes/checksum.js'
import { CorruptionError } from '../errors.js'
import type { ReadFile, SegmentFile, Storage } from '../io/storage.js'
import { unreadableMessage } from '../io/unreadable.js'
import { FrameChecksums } from './frame-checksums.js'
import { frameEnd, frameHeaderBytes, framesStart, previousAt, recordHeaderBytes } from './segment-format.js'
import { recordEnd, type SegmentBytes } from './segment-record.js'

/** Bytes that the first read of a record gets, if the file is not mapped. Most records need no second read. */
const windowBytesMin = 4096
/** A larger window, made for a large record, is given up after it. */
const retainedWindowBytesMax = 1 << 20

/** Bytes of a mapping that are released at a time. That takes half a millisecond. */
const releaseStepBytes = 4 << 20

/**
 * Cuts off the unused space after the records of a file. 64 bytes are left: `prefetch` may read that far beyond a
 * record, and a read beyond the end of a mapped file kills the process.
 */
export function truncateAfter(storage: Storage, path: string, end: number): void {
  const length = Math.ceil((end + 64) / 4096) * 4096
  if (length < storage.size(path)!) storage.append(path, length).close()
}

/** The buffer for records of files that are not mapped. All files of a directory share it. */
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
 * A segment, or another file of that format, open for reading single records. If the
 * file is not mapped, the checksum of a frame is verified at each read; if it is, when one of its records is first read
 * (one bit for 32 bytes of file tells which were). Files that this process writes are not verified, unless
 * `enableVerification` was called. `loadVerified` verifies in all these cases.
 */
export class SegmentReader implements SegmentBytes {
  readonly number: number
  readonly path: string
  readonly salt: number
  /** After `load`: the bytes with the record. */
  bytes: Uint8Array
  view: DataView
  /** The file is synced up to its end, and the manifest lists it with that end. */
  isFinalized = false
  #extent: { readonly end: number; readonly committedEnd?: number }
  #checksums: FrameChecksums
  #source: SegmentFile | ReadFile
  #retired: SegmentFile | ReadFile | undefined
  #resident: boolean
  /**
   * One bit for 32 bytes of the file: records that begin there are verified. All of them are in one frame, because
   * records of two frames begin at least 36 bytes apart.
   */
  #verified: Uint8Array | undefined
  readonly #window: ReadWindow
  #references = 1
  #prefetched = 0
  #released = 0

  constructor(
    { number, salt }: { number: number; salt: number },
    source: SegmentFile | ReadFile,
    window: ReadWindow,
    /** Tells where the records end. Of the active file this is its writer, whose end moves. */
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

  /** `bytes` is the whole file: it is mapped, or being written. */
  get isResident(): boolean {
    return this.#resident
  }

  get memoryBytes(): number {
    return (this.#verified?.byteLength ?? 0) + this.#checksums.byteLength
  }

  /**
   * The file is finalized. It is read through `source` from now on; `closeRetired` closes the segment it was written
   * to.
   */
  finalize(source: ReadFile): void {
    this.isFinalized = true
    this.#extent = { end: this.end }
    this.#retired = this.#source
    this.#source = source
    const fileBytes = source.mapping
    this.#resident = fileBytes !== undefined
    // Without a mapping, the buffer of the written segment must not stay in memory.
    this.bytes = fileBytes ?? this.#window.bytes
    this.view = viewOf(this.bytes)
    if (fileBytes !== undefined) return
    this.#verified = undefined
    this.#checksums = new FrameChecksums(this.salt)
  }

  /** For a file that this process writes, of up to `capacity` bytes. Then do not `load` records of its open frame. */
  enableVerification(capacity: number): void {
    this.#verified = new Uint8Array((capacity >>> 8) + 1)
  }

  /** Every frame has just been verified: reads need not do it again. */
  markVerified(): void {
    this.#verified = undefined
  }

  /**
   * Makes the record at `offset` readable. Returns its position in `bytes`, valid until the next `load` of any file.
   */
  load(offset: number): number {
    if (!this.#resident) return this.#read(offset)
    if (!this.#isTrusted(offset)) this.#verify(this.#verified!, offset)
    return offset
  }

  /** As `load`, but it also verifies a record that this process has written or verified before. See `RecordLog.read` for a part. */
  loadVerified(offset: number, from?: number, to = Infinity): number {
    // The open frame has no checksum yet.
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

  /** See `ReadFile.isReadable`. */
  isReadable(offset: number, length: number): boolean {
    return (this.#source as ReadFile).isReadable?.(offset, length) !== false
  }

  /** Where the frame of a resident record begins. Throws unless all of the frame can be read. */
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
    if (!this.isReadable(start, length)) throw new CorruptionError(this.path, record, unreadableMessage)
  }

  /** Reads bytes of the record, so that it is in the CPU's cache when it is loaded. */
  prefetch(offset: number): void {
    // The result is stored so that the compiler does not remove the reads.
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
    const source = this.#source as ReadFile
    const window = this.#window
    const singleFrameStart = offset - frameHeaderBytes
    if (offset + recordHeaderBytes > this.end) throw this.#damaged(offset)
    let length = Math.min(windowBytesMin, this.end - singleFrameStart)
    window.reserve(length)
    source.read(window.bytes, 0, length, singleFrameStart)
    const start = frameOf(window.view, frameHeaderBytes, offset)
    if (start < framesStart || start > singleFrameStart) throw this.#damaged(offset)
    if (start < singleFrameStart) {
      length = Math.min(windowBytesMin, this.end - start)
      source.read(window.bytes, 0, length, start)
    }
    const frameLength = frameHeaderBytes + window.view.getUint32(4, true)
    if (start + frameLength > this.end) throw this.#damaged(offset)
    if (frameLength > length) {
      window.reserve(frameLength)
      source.read(window.bytes, 0, frameLength, start)
    }
    const { bytes, view } = window
    const isIntact = view.getUint32(0, true) === crc32(bytes, view, 4, frameLength, (this.salt ^ start) >>> 0)
    if (!isIntact || !holdsRecord(view, frameHeaderBytes, frameLength, offset - start)) throw this.#damaged(offset)
    this.bytes = bytes
    this.view = view
    return offset - start
  }

  #damaged(offset: number): CorruptionError {
    return new CorruptionError(this.path, offset, 'a record does not match its checksum')
  }

  /** Releases some pages of the segment that the file was written to. False: the rest is released when it is closed. */
  releaseRetiredPages(): boolean {
    const retired = this.#retired
    return (
      this.#references === 1 && retired !== undefined && 'releasePages' in retired && retired.releasePages(this.end)
    )
  }

  /**
   * Closes the segment that the file was written to. While somebody may still read it, the last `release` closes it.
   */
  closeRetired(): void {
    if (this.#references > 1) return
    this.#retired?.close()
    this.#retired = undefined
  }

  /**
   * Releases some pages of a file that will be closed: closing a mapped file takes 0.1 ms for each MiB that still has
   * pages. False: none are left.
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

  /** Gives up a reference; whoever has opened the file has the first one. Returns whether it was the last. */
  release(): boolean {
    this.#references--
    this.closeRetired()
    if (this.#references > 0) return false
    this.#source.close()
    return true
  }
}

/** Offset of the frame of a record, which is at `position` of the view and at `offset` of the file. */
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
