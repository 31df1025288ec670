import { viewOf } from '../bytes/bytes.js'
import { CaskadeError } from '../errors/errors.js'
import type { ReadFile } from '../io/storage.js'
import { align8, frameHeaderBytes, framesStart } from '../log/segment-format.js'
import { damagedByte, type OpenedHeader, partOverhead } from './encrypted-file-format.js'
import {
  advancePastPart,
  capacityIn,
  firstPartPosition,
  type PartPosition,
  plainHeaderAt,
  plainHeaderBytes,
  watermarks,
} from './segment-layout.js'

/** Size of one file read. A longer AES-GCM message is still read in one call. */
const windowBytes = 64 << 10
/** Approximate distance between seek points, which bounds how far before the requested offset a read must start. */
const seekPointBytes = 32 << 10
const zeros = new Uint8Array(windowBytes)

/** A torn or corrupt range of an encrypted log segment, which contains no valid AES-GCM message. */
interface Gap {
  /** Plaintext offset at which the torn or corrupt range ends. Reads of that range return the filler `damagedByte`. */
  readonly end: number
  /** Position of the first valid AES-GCM message after the corrupt range, or `undefined` if only zeros follow. */
  readonly next: PartPosition | undefined
}

/**
 * Presents an encrypted log segment as its plaintext. Each write (frame) is one AES-GCM message ("part"). A torn or
 * corrupt one reads as `damagedByte`, and reading resumes at the next valid one. The log's usual recovery rules can
 * therefore distinguish a torn tail from corruption.
 */
export class EncryptedSegmentReader implements ReadFile {
  readonly size: number
  readonly mapping: undefined
  readonly #file: ReadFile
  readonly #header: OpenedHeader | undefined
  /** Known start positions of AES-GCM messages in the file, in ascending order. */
  readonly #seekPoints = [firstPartPosition()]
  /** Torn or corrupt ranges found so far, keyed by their start offset in the encrypted file. */
  readonly #gaps = new Map<number, Gap>()
  #window = new Uint8Array(0)
  #view = viewOf(this.#window)
  #windowAt = 0
  #windowEnd = 0
  /**
   * Plaintext of one AES-GCM message, cached for reads that cover only some of it. `#cachedAt` is the message's file
   * offset, or 0 if nothing is cached.
   */
  #cachedPart = new Uint8Array(0)
  #cachedAt = 0

  constructor(file: ReadFile, header: OpenedHeader | undefined) {
    this.#file = file
    this.#header = header
    this.size = file.size < framesStart ? file.size : (header?.capacity ?? Math.max(capacityIn(file.size), framesStart))
  }

  get path(): string {
    return this.#file.path
  }

  read(target: Uint8Array, start: number, length: number, offset: number): void {
    if (offset + length > this.size)
      throw new CaskadeError(
        'CASKADE_IO',
        `cannot read ${length} bytes at ${offset} of ${this.path}: the file is too short`,
      )
    target.fill(0, start, start + length)
    this.readIntoZeros(target.subarray(start, start + length), offset)
  }

  /**
   * Like `read`, for a zero-filled target. It skips the segment's unwritten ranges, so their memory pages stay
   * untouched.
   */
  readIntoZeros(target: Uint8Array, offset: number): void {
    const end = offset + target.length
    if (offset < framesStart) target.set(this.#firstPage().subarray(offset, end))
    for (
      let position: PartPosition | undefined = this.#positionBefore(offset);
      position !== undefined && position.offset < end;
    ) {
      const length = this.#lengthAt(position)
      if (length > 0 && this.#readPart(position, length, target, offset)) {
        // Stop at the seal, the empty frame that ends a segment. Any bytes after it are left over from a torn write.
        if (length === frameHeaderBytes) return
        advancePastPart(position, length)
        continue
      }
      const gap = this.#gapAt(position)
      target.fill(damagedByte, Math.max(position.offset - offset, 0), Math.max(gap.end - offset, 0))
      position = gap.next && { ...gap.next }
    }
  }

  #firstPage(): Uint8Array {
    const stored = new Uint8Array(framesStart)
    this.#file.read(stored, 0, Math.min(framesStart, this.#file.size), 0)
    const page = new Uint8Array(framesStart)
    const { start, end, shift } = watermarks
    page.set(stored.subarray(start + shift, end + shift), start)
    const isBlank = stored.subarray(0, start + shift).every((byte) => byte === 0)
    const header = this.#header
    if (!isBlank && !(header?.isIntact && header.cipher.open(0, plainHeaderBytes, stored, plainHeaderAt, page, 0)))
      page.fill(damagedByte, 0, plainHeaderBytes)
    return page
  }

  /**
   * Converts a plaintext offset to the position in the encrypted file at which a write for that offset belongs. That
   * position follows all AES-GCM messages that start before `offset`.
   */
  positionOf(offset: number): PartPosition {
    for (let position = this.#positionBefore(offset); ;) {
      if (position.offset >= offset) return position
      const length = this.#lengthAt(position)
      if (length > 0 && this.#cachePart(position, length)) advancePastPart(position, length)
      else {
        const { next } = this.#gapAt(position)
        if (next === undefined || next.offset >= offset) return position
        position = { ...next }
      }
    }
  }

  /**
   * Returns the position of an AES-GCM message at or before plaintext offset `offset`. To get there, it follows the
   * lengths in the message headers without decrypting, as long as each header has the expected offset. A forged header
   * does no harm, because a message's offset is authenticated when the message is decrypted.
   */
  #positionBefore(offset: number): PartPosition {
    const seekPoints = this.#seekPoints
    let low = 0
    for (let high = seekPoints.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1
      if (seekPoints[middle]!.offset <= offset) low = middle
      else high = middle - 1
    }
    const position = { ...seekPoints[low]! }
    const next = { ...position }
    for (let length = this.#lengthAt(position); length > frameHeaderBytes;) {
      advancePastPart(next, length)
      length = next.offset <= offset ? this.#lengthAt(next) : 0
      if (length === 0) break
      position.offset = next.offset
      position.at = next.at
      if (position.offset >= seekPoints.at(-1)!.offset + seekPointBytes) seekPoints.push({ ...position })
    }
    return position
  }

  /**
   * Returns the content length from the header of the AES-GCM message at this position, or 0 if there is no plausible
   * header.
   */
  #lengthAt({ offset, at }: PartPosition): number {
    if (at + partOverhead > this.#file.size) return 0
    const windowOffset = this.#load(at, 8)
    const length = this.#view.getUint32(windowOffset + 4, true)
    const fits = offset + length <= this.size && at + length + partOverhead <= this.#file.size
    return fits && length >= frameHeaderBytes && this.#view.getUint32(windowOffset, true) === offset ? length : 0
  }

  /**
   * Decrypts the bytes of one AES-GCM message that overlap `target`, which starts at plaintext offset `offset`. Returns
   * `false` if the tag is wrong.
   */
  #readPart(position: PartPosition, length: number, target: Uint8Array, offset: number): boolean {
    const start = position.offset - offset
    if (start >= 0 && start + length <= target.length && position.at !== this.#cachedAt) {
      if (this.#open(position, length, target, start)) return true
      target.fill(0, start, start + length)
      return false
    }
    if (!this.#cachePart(position, length)) return false
    const overlap = this.#cachedPart.subarray(Math.max(-start, 0), Math.min(length, target.length - start))
    target.set(overlap, Math.max(start, 0))
    return true
  }

  #cachePart(position: PartPosition, length: number): boolean {
    if (position.at === this.#cachedAt) return true
    if (!isReusable(this.#cachedPart, length)) this.#cachedPart = new Uint8Array(Math.max(length, windowBytes))
    this.#cachedAt = this.#open(position, length, this.#cachedPart, 0) ? position.at : 0
    return this.#cachedAt !== 0
  }

  #open({ offset, at }: PartPosition, length: number, target: Uint8Array, start: number): boolean {
    const windowOffset = this.#load(at, length + partOverhead)
    return this.#header?.cipher.open(offset, length, this.#window, windowOffset, target, start) === true
  }

  /** Loads a byte range of the file into the window buffer, and returns the range's offset in that buffer. */
  #load(at: number, length: number): number {
    if (at >= this.#windowAt && at + length <= this.#windowEnd) return at - this.#windowAt
    const readBytes = Math.min(Math.max(length, windowBytes), this.#file.size - at)
    if (!isReusable(this.#window, readBytes)) {
      this.#window = new Uint8Array(readBytes)
      this.#view = viewOf(this.#window)
    }
    this.#windowEnd = 0
    this.#file.read(this.#window, 0, readBytes, at)
    this.#windowAt = at
    this.#windowEnd = at + readBytes
    return 0
  }

  #gapAt(position: PartPosition): Gap {
    const gap = this.#gaps.getOrInsertComputed(position.at, () => this.#search(position))
    if (gap.next !== undefined && gap.next.offset > this.#seekPoints.at(-1)!.offset) this.#seekPoints.push(gap.next)
    return gap
  }

  /**
   * Scans every aligned offset after `from` for the next valid AES-GCM message. A candidate is decrypted only if its
   * header has a plausible plaintext offset. Each skipped message adds `partOverhead` bytes, so the distance from
   * `from` in the file must exceed the distance in the plaintext by a multiple of `partOverhead`.
   */
  #search(from: PartPosition): Gap {
    const { size } = this.#file
    let usedEnd = from.at
    for (let at = from.at; at + 4 <= size;) {
      const length = Math.min(windowBytes, size - at) & ~3
      const windowOffset = this.#load(at, length)
      const words = this.#window.slice(windowOffset, windowOffset + length)
      const view = viewOf(words)
      for (let i = Buffer.compare(words, zeros.subarray(0, length)) === 0 ? length : 0; i < length; i += 4) {
        const offset = view.getUint32(i, true)
        if (offset === 0) continue
        usedEnd = at + i + 4
        const added = at + i - from.at - (offset - from.offset)
        if (offset <= from.offset || offset % 8 !== 0 || added <= 0 || added % partOverhead !== 0) continue
        const next = { offset, at: at + i }
        const partLength = this.#lengthAt(next)
        if (partLength > 0 && this.#cachePart(next, partLength)) return { end: offset, next }
      }
      at += length
    }
    return { end: Math.min(from.offset + align8(Math.min(usedEnd - from.at, this.size)), this.size), next: undefined }
  }

  async readLater(target: Uint8Array, start: number, length: number, offset: number): Promise<void> {
    this.read(target, start, length, offset)
  }

  advise(): void {}

  close(): void {
    this.#header?.cipher.close()
    this.#file.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

/**
 * Whether a buffer is long enough to reuse, and not oversized. A buffer that grew for one long AES-GCM message is
 * replaced afterwards.
 */
const isReusable = (buffer: Uint8Array, length: number): boolean =>
  buffer.length >= length && buffer.length <= Math.max(length, 16 * windowBytes)
