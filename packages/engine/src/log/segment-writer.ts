import { viewOf } from '../bytes/bytes.js'
import { SliceCopier } from '../bytes/copy-bytes.js'
import { isDiskFull } from '../errors.js'
import type { SegmentFile } from '../io/storage.js'
import { nextAllocation } from './allocation-policy.js'
import type { RecordFields } from './record.js'
import {
  align8,
  flagsAt,
  frameHeaderBytes,
  framesStart,
  kindFlags,
  previousAt,
  recordBytes,
  recordHeaderBytes,
  sealBytes,
  sealFrame,
  sequenceHighAt,
  sequenceLowAt,
  stampHighAt,
  timeFlags,
  valueLengthAt,
  type Watermark,
  writeSegmentHeader,
  writeWatermark,
} from './segment-format.js'
import type { FrameWalk } from './segment-frames.js'
import { recordEnd, type SegmentBytes } from './segment-record.js'

const copier = new SliceCopier()

/**
 * Writes a segment of the log. A record survives the death of the process once its frame is committed. Whatever throws
 * has changed nothing.
 */
export class SegmentWriter implements SegmentBytes {
  readonly number: number
  readonly file: SegmentFile
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly salt: number
  /** Where the next frame (or, in an open frame, the next record) goes: 8-byte (4-byte) aligned. */
  #end = framesStart
  /** Of the open frame; 0: none is open. */
  #frameStart = 0
  #frameRecords = 0
  #sealed = false
  /** Replayed from an earlier process: the file is open for reading only. */
  #replayed = false
  #watermark: Watermark = { generation: 0, syncedEnd: framesStart }
  /** A copy of the file's, because every write asks for it. */
  #allocated: number

  constructor(number: number, file: SegmentFile, salt: number) {
    this.number = number
    this.file = file
    this.bytes = file.bytes
    this.view = viewOf(file.bytes)
    this.salt = salt
    this.#allocated = file.allocated
  }

  /** Call first on a new segment. */
  protected writeHeader(): void {
    writeSegmentHeader(this.view, this.bytes, { fileNumber: this.number, salt: this.salt })
    this.file.commit(0, framesStart)
  }

  /** Takes over what a replay found. Nothing can be appended after it. */
  protected replayed({ end, sealed }: FrameWalk, watermark: Watermark): void {
    this.#end = end
    this.#sealed = sealed
    this.#watermark = watermark
    this.#replayed = true
  }

  /** All records lie before it, and the seal too. */
  get end(): number {
    return this.#end
  }

  /** Whole frames lie before it. */
  get committedEnd(): number {
    return this.#frameStart === 0 ? this.#end : this.#frameStart
  }

  get isEmpty(): boolean {
    return this.#end === framesStart
  }

  get isSealed(): boolean {
    return this.#sealed
  }

  /** Everything before it is on disk. */
  get syncedEnd(): number {
    return this.#watermark.syncedEnd
  }

  /**
   * Whether a record of `bytes` (see `frameBytes`) still fits; allocates space for it. Throws when the disk is full.
   */
  hasRoom(bytes: number): boolean {
    const end = this.#end + bytes + sealBytes
    return !this.#sealed && !this.#replayed && (end <= this.#allocated || this.#allocateTo(end))
  }

  #allocateTo(end: number): boolean {
    const { file } = this
    if (end > file.capacity) return false
    const next = nextAllocation(file.allocated, file.capacity, end)
    try {
      file.allocate(next)
    } catch (error) {
      // On a nearly full disk there may still be room for this one.
      if (!isDiskFull(error) || next === end) throw error
      file.allocate(end)
    }
    this.#allocated = file.allocated
    return true
  }

  /** Returns the record's offset. The caller has made sure of room. `previous`: see `previousAt`. */
  append(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    kind: number,
    expiresAt: number,
    tag: number,
    stamp: number,
    sequence: number,
    previous: number,
  ): number {
    const { view, bytes } = this
    const start = this.#end
    const offset = this.#frameStart === 0 ? start + frameHeaderBytes : start
    const keyLength = keyEnd - keyStart
    const valueLength = valueEnd - valueStart
    const flags = kindFlags(kind) | timeFlags(expiresAt, stamp) | (tag << 4)
    view.setUint32(offset + flagsAt, flags | (keyLength << 16), true)
    view.setUint32(offset + valueLengthAt, valueLength, true)
    view.setUint32(offset + previousAt, previous, true)
    view.setUint32(offset + sequenceLowAt, sequence >>> 0, true)
    view.setUint32(offset + sequenceHighAt, Math.floor(sequence / 0x1_0000_0000), true)
    let position = offset + recordHeaderBytes
    if (expiresAt !== 0) {
      view.setFloat64(position, expiresAt, true)
      position += 8
    }
    if (stamp !== 0) {
      view.setUint32(position, stamp >>> 0, true)
      view.setUint16(position + 4, Math.floor(stamp / 0x1_0000_0000), true)
      view.setUint8(offset + stampHighAt, stamp / 0x1_0000_0000_0000)
      position += 6
    }
    copier.copy(keySource, keyStart, keyEnd, bytes, view, position)
    copier.copy(valueSource, valueStart, valueEnd, bytes, view, position + keyLength)
    const end = offset + recordBytes(keyLength, valueLength, flags)
    // An aborted batch may have left other bytes here.
    for (let padding = position + keyLength + valueLength; padding < end; padding++) bytes[padding] = 0

    if (this.#frameStart === 0) {
      sealFrame(view, bytes, this.salt, start, end, 1)
      this.file.commit(start, end)
      this.#end = align8(end)
    } else {
      this.#frameRecords++
      this.#end = end
    }
    return offset
  }

  /**
   * Adds bytes to the value of the record at `offset`: the last one of the open frame, whose value ends at a multiple of 4.
   * The caller has made sure of room.
   */
  protected extendValue(offset: number, source: Uint8Array, start: number, end: number): void {
    const { view, bytes } = this
    view.setUint32(offset + valueLengthAt, view.getUint32(offset + valueLengthAt, true) + end - start, true)
    copier.copy(source, start, end, bytes, view, this.#end)
    this.#end += end - start
  }

  appendRecord(record: RecordFields, previous: number): number {
    return this.append(
      record.keyBytes,
      record.keyStart,
      record.keyEnd,
      record.valueBytes,
      record.valueStart,
      record.valueEnd,
      record.kind,
      record.expiresAt,
      record.tag,
      record.stamp,
      record.sequence,
      previous,
    )
  }

  /** 0: none is open. */
  get openFrameStart(): number {
    return this.#frameStart
  }

  /** Number of records in the open frame. */
  get openRecordCount(): number {
    return this.#frameRecords
  }

  /** Offsets of the open frame's records, in order. */
  openRecords(): number[] {
    const offsets: number[] = []
    for (let offset = this.#frameStart + frameHeaderBytes; offset < this.#end; offset = recordEnd(this.view, offset)) {
      offsets.push(offset)
    }
    return offsets
  }

  /** Records appended until `commitFrame` are one frame: all of them survive a crash, or none. */
  openFrame(): void {
    this.#frameStart = this.#end
    this.#frameRecords = 0
    this.#end += frameHeaderBytes
  }

  /** If it throws, the frame is still open, and must be aborted. */
  commitFrame(): void {
    const start = this.#frameStart
    if (this.#frameRecords > 0) {
      sealFrame(this.view, this.bytes, this.salt, start, this.#end, this.#frameRecords)
      this.file.commit(start, this.#end)
      this.#end = align8(this.#end)
    } else this.#end = start
    this.#frameStart = 0
  }

  /** Drops the open frame. Its bytes stay in place until the next append. */
  abortFrame(): void {
    this.#end = this.#frameStart
    this.#frameStart = 0
  }

  /** Drops the records of the open frame from `offset` on; `kept` are before it. */
  truncateFrame(offset: number, kept: number): void {
    this.#end = offset
    this.#frameRecords = kept
  }

  /** Ends writing: a last, empty frame tells recovery that nothing is missing. */
  seal(): void {
    if (this.#sealed) return
    const end = this.#end + frameHeaderBytes
    sealFrame(this.view, this.bytes, this.salt, this.#end, end, 0)
    this.file.commit(this.#end, end)
    // The next sync covers the seal too. If it were lost, records in later segments would look like they follow a hole.
    this.#end = align8(end)
    this.#sealed = true
  }

  /** As `seal`, for a replayed segment, through a second opening of its file. `end` stays before the seal. */
  sealIn(file: SegmentFile): void {
    const end = this.#end + frameHeaderBytes
    sealFrame(viewOf(file.bytes), file.bytes, this.salt, this.#end, end, 0)
    file.commit(this.#end, end)
    this.#sealed = true
  }

  /**
   * Notes in the segment that everything before `syncedEnd` is on disk. That stays true, so the note needs no sync of
   * its own. Of a replayed segment, which is flushed soon, it is kept in memory only.
   */
  markSynced(syncedEnd: number): void {
    this.#watermark = { generation: this.#watermark.generation + 1, syncedEnd }
    if (this.#replayed) return
    const { start, end } = writeWatermark(this.view, this.bytes, this.salt, this.#watermark)
    this.file.commit(start, end)
  }
}
