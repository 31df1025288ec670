import { viewOf } from '../bytes/bytes.js'
import { CaskadeError } from '../errors.js'
import type { ReadFile } from '../io/storage.js'
import { align8, frameHeaderBytes, framesStart } from '../log/segment-format.js'
import { damagedByte, type OpenedHeader, partOverhead } from './encrypted-file-format.js'
import {
  capacityIn,
  firstPlace,
  type PartPlace,
  passPart,
  plainHeaderAt,
  plainHeaderBytes,
  watermarks,
} from './segment-layout.js'

/** Of one read of the file, unless a part is longer. */
const windowBytes = 64 << 10
/** A read begins at a known part, at most about so far before the bytes that it wants. */
const markBytes = 32 << 10
const zeros = new Uint8Array(windowBytes)

/** What follows a place where there is no valid part. */
interface Gap {
  /** The bytes up to this offset read as damaged. */
  readonly end: number
  /** `undefined`: only zeros follow. */
  readonly next: PartPlace | undefined
}

/**
 * Reads an encrypted segment as the plain one. A frame that is torn or damaged reads as `damagedByte`, and the frames after it
 * are found again. So the rules of the log tell a torn tail from damage.
 */
export class EncryptedSegmentReader implements ReadFile {
  readonly size: number
  readonly mapping: undefined
  readonly #file: ReadFile
  readonly #header: OpenedHeader | undefined
  /** Places where a part begins, ascending. */
  readonly #marks = [firstPlace()]
  /** By their place in the file. */
  readonly #gaps = new Map<number, Gap>()
  #window = new Uint8Array(0)
  #view = viewOf(this.#window)
  #windowAt = 0
  #windowEnd = 0
  /** The content of the last part that was not wanted whole. `#keptAt` is its place in the file; 0: there is none. */
  #kept = new Uint8Array(0)
  #keptAt = 0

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
      throw new CaskadeError('CASKADE_IO', `cannot read ${length} bytes at ${offset} of ${this.path}: it is shorter`)
    target.fill(0, start, start + length)
    this.readIntoZeros(target.subarray(start, start + length), offset)
  }

  /** As `read`, but it does not touch the memory for bytes that were never written. */
  readIntoZeros(target: Uint8Array, offset: number): void {
    const end = offset + target.length
    if (offset < framesStart) target.set(this.#firstPage().subarray(offset, end))
    for (let place: PartPlace | undefined = this.#placeBefore(offset); place !== undefined && place.offset < end; ) {
      const length = this.#lengthAt(place)
      if (length > 0 && this.#readPart(place, length, target, offset)) {
        // The seal. What follows it is left over from a frame that was torn.
        if (length === frameHeaderBytes) return
        passPart(place, length)
        continue
      }
      const gap = this.#gapAt(place)
      target.fill(damagedByte, Math.max(place.offset - offset, 0), Math.max(gap.end - offset, 0))
      place = gap.next && { ...gap.next }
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

  /** The end of the parts that begin before `offset`, which is where a part at `offset` belongs. */
  placeOf(offset: number): PartPlace {
    for (let place = this.#placeBefore(offset); ; ) {
      if (place.offset >= offset) return place
      const length = this.#lengthAt(place)
      if (length > 0 && this.#keep(place, length)) passPart(place, length)
      else {
        const { next } = this.#gapAt(place)
        if (next === undefined || next.offset >= offset) return place
        place = { ...next }
      }
    }
  }

  /**
   * A part at or before `offset`. It passes parts without decrypting them while the next one begins where it should. That only
   * finds the way: the tag of a part covers its offset.
   */
  #placeBefore(offset: number): PartPlace {
    const marks = this.#marks
    let low = 0
    for (let high = marks.length - 1; low < high; ) {
      const middle = (low + high + 1) >>> 1
      if (marks[middle]!.offset <= offset) low = middle
      else high = middle - 1
    }
    const place = { ...marks[low]! }
    const next = { ...place }
    for (let length = this.#lengthAt(place); length > frameHeaderBytes; ) {
      passPart(next, length)
      length = next.offset <= offset ? this.#lengthAt(next) : 0
      if (length === 0) break
      place.offset = next.offset
      place.at = next.at
      if (place.offset >= marks.at(-1)!.offset + markBytes) marks.push({ ...place })
    }
    return place
  }

  /** What the part at this place says of its length. 0: there is none. */
  #lengthAt({ offset, at }: PartPlace): number {
    if (at + partOverhead > this.#file.size) return 0
    const position = this.#load(at, 8)
    const length = this.#view.getUint32(position + 4, true)
    const fits = offset + length <= this.size && at + length + partOverhead <= this.#file.size
    return fits && length >= frameHeaderBytes && this.#view.getUint32(position, true) === offset ? length : 0
  }

  /** Decrypts what `target`, which begins at `offset`, has of the part. False: its tag is wrong. */
  #readPart(place: PartPlace, length: number, target: Uint8Array, offset: number): boolean {
    const start = place.offset - offset
    if (start >= 0 && start + length <= target.length && place.at !== this.#keptAt) {
      if (this.#open(place, length, target, start)) return true
      target.fill(0, start, start + length)
      return false
    }
    if (!this.#keep(place, length)) return false
    const wanted = this.#kept.subarray(Math.max(-start, 0), Math.min(length, target.length - start))
    target.set(wanted, Math.max(start, 0))
    return true
  }

  #keep(place: PartPlace, length: number): boolean {
    if (place.at === this.#keptAt) return true
    if (!suits(this.#kept, length)) this.#kept = new Uint8Array(Math.max(length, windowBytes))
    this.#keptAt = this.#open(place, length, this.#kept, 0) ? place.at : 0
    return this.#keptAt !== 0
  }

  #open({ offset, at }: PartPlace, length: number, target: Uint8Array, start: number): boolean {
    const position = this.#load(at, length + partOverhead)
    return this.#header?.cipher.open(offset, length, this.#window, position, target, start) === true
  }

  /** Brings these bytes of the file into the window, and returns their position there. */
  #load(at: number, length: number): number {
    if (at >= this.#windowAt && at + length <= this.#windowEnd) return at - this.#windowAt
    const wanted = Math.min(Math.max(length, windowBytes), this.#file.size - at)
    if (!suits(this.#window, wanted)) {
      this.#window = new Uint8Array(wanted)
      this.#view = viewOf(this.#window)
    }
    this.#windowEnd = 0
    this.#file.read(this.#window, 0, wanted, at)
    this.#windowAt = at
    this.#windowEnd = at + wanted
    return 0
  }

  #gapAt(place: PartPlace): Gap {
    const gap = this.#gaps.get(place.at) ?? this.#search(place)
    this.#gaps.set(place.at, gap)
    if (gap.next !== undefined && gap.next.offset > this.#marks.at(-1)!.offset) this.#marks.push(gap.next)
    return gap
  }

  /** Tries each aligned place. A part lies further behind `from` than its frame does, by the overhead of the parts between. */
  #search(from: PartPlace): Gap {
    const { size } = this.#file
    let usedEnd = from.at
    for (let at = from.at; at + 4 <= size; ) {
      const length = Math.min(windowBytes, size - at) & ~3
      const position = this.#load(at, length)
      const words = this.#window.slice(position, position + length)
      const view = viewOf(words)
      for (let i = Buffer.compare(words, zeros.subarray(0, length)) === 0 ? length : 0; i < length; i += 4) {
        const offset = view.getUint32(i, true)
        if (offset === 0) continue
        usedEnd = at + i + 4
        const added = at + i - from.at - (offset - from.offset)
        if (offset <= from.offset || offset % 8 !== 0 || added <= 0 || added % partOverhead !== 0) continue
        const next = { offset, at: at + i }
        const partLength = this.#lengthAt(next)
        if (partLength > 0 && this.#keep(next, partLength)) return { end: offset, next }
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
}

/** A buffer that has grown for a long part is given up after it. */
const suits = (buffer: Uint8Array, length: number): boolean =>
  buffer.length >= length && buffer.length <= Math.max(length, 16 * windowBytes)
