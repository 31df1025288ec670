import { viewOf } from '../bytes/bytes.js'
import { copySlice, SliceCopier } from '../bytes/copy-bytes.js'
import { isDiskFull } from '../errors/errors.js'
import type { SegmentFile } from '../io/storage.js'
import type { PutRun } from '../store-parts/put-run.js'
import { nextAllocation } from './allocation-policy.js'
import type { RecordFields } from './record.js'
import {
  align8,
  finishFrame,
  frameHeaderBytes,
  framesStart,
  kindFlags,
  recordBytes,
  sealBytes,
  timeFlags,
  valueLengthAt,
  type Watermark,
  writeRecordHeader,
  writeRecordTimes,
  writeSegmentHeader,
  writeWatermark,
} from './segment-format.js'
import type { FrameWalk } from './segment-frames.js'
import { recordEnd, type SegmentBytes } from './segment-record.js'

const copier = new SliceCopier()

/**
 * Appends records to one log segment. `Memtable`, Bitcask's active and merge output files, and `RecordSegment` extend
 * it.
 *
 * Records are grouped in checksummed frames, and survive a process crash once their frame is committed: immediately for
 * a single write, or at `commitFrame` for a batch. Callers must check `hasRoom` before each append, which always leaves
 * space for the segment's end marker (seal). A call that throws has no effect.
 */
export class SegmentWriter implements SegmentBytes {
  readonly number: number
  readonly file: SegmentFile
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly salt: number
  /**
   * Offset of the next frame (8-byte aligned) or, during an atomic batch, of the batch's next record (4-byte aligned).
   */
  #end = framesStart
  /** Start offset of the open frame (the atomic batch being written), or 0 if there is none. */
  #frameStart = 0
  #frameRecords = 0
  #sealed = false
  /** Whether the segment was replayed from an earlier process, in which case its file is read-only. */
  #replayed = false
  #watermark: Watermark = { generation: 0, syncedEnd: framesStart }
  /** Cached copy of `file.allocated`, because every write checks it. */
  #allocated: number

  constructor(number: number, file: SegmentFile, salt: number) {
    this.number = number
    this.file = file
    this.bytes = file.bytes
    this.view = viewOf(file.bytes)
    this.salt = salt
    this.#allocated = file.allocated
  }

  /** Writes the segment header. Call it on a new segment before appending. */
  protected writeHeader(): void {
    writeSegmentHeader(this.view, this.bytes, { fileNumber: this.number, salt: this.salt })
    this.file.commit(0, framesStart)
  }

  /** Adopts the state that replay found. The segment accepts no appends afterwards. */
  protected replayed({ end, sealed }: FrameWalk, watermark: Watermark): void {
    this.#end = end
    this.#sealed = sealed
    this.#watermark = watermark
    this.#replayed = true
  }

  /** End offset of the written data, including an uncommitted batch and the segment's end marker (seal). */
  get end(): number {
    return this.#end
  }

  /** End offset of the committed writes, excluding an atomic batch that is still being written. */
  get committedEnd(): number {
    return this.#frameStart === 0 ? this.#end : this.#frameStart
  }

  get isEmpty(): boolean {
    return this.#end === framesStart
  }

  get isSealed(): boolean {
    return this.#sealed
  }

  /** Offset up to which the segment is fsynced. */
  get syncedEnd(): number {
    return this.#watermark.syncedEnd
  }

  /**
   * Whether a record that needs `bytes` (see `frameBytes`) still fits into the segment. If so, this also allocates the
   * disk space for the record, and throws if the disk is full.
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
      // On a nearly full disk, fall back to allocating just enough for this record.
      if (!isDiskFull(error) || next === end) throw error
      file.allocate(end)
    }
    this.#allocated = file.allocated
    return true
  }

  /**
   * Appends a record and returns its offset. Outside an atomic batch, the record is committed immediately. The caller
   * must have checked `hasRoom`. `previous` is an offset for the record header: that of the key's previous record, or
   * of the record's batch (see `previousAt`).
   */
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
    writeRecordHeader(view, offset, flags, keyLength, valueLength, previous, sequence)
    const position = writeRecordTimes(view, offset, expiresAt, stamp)
    copier.copy(keySource, keyStart, keyEnd, bytes, view, position)
    copier.copy(valueSource, valueStart, valueEnd, bytes, view, position + keyLength)
    const end = offset + recordBytes(keyLength, valueLength, flags)
    // Zero the padding, because an aborted batch may have left bytes here.
    for (let padding = position + keyLength + valueLength; padding < end; padding++) bytes[padding] = 0

    if (this.#frameStart === 0) {
      finishFrame(view, bytes, this.salt, start, end, 1)
      this.file.commit(start, end)
      this.#end = align8(end)
    } else {
      this.#frameRecords++
      this.#end = end
    }
    return offset
  }

  /** Like `append`, for put `i` of a run. An atomic batch must be open. */
  protected appendPut(run: PutRun, i: number, sequence: number, previous: number): number {
    const { view, bytes } = this
    const offset = this.#end
    const keyStart = run.keyBounds[2 * i]!
    const keyEnd = run.keyBounds[2 * i + 1]!
    const valueLength = run.valueLengths[i]!
    const value = run.values[i]
    const flags = timeFlags(run.expiries[i]!, run.stamps[i]!) | (run.tags[i]! << 4)
    const end = offset + recordBytes(keyEnd - keyStart, valueLength, flags)
    // Zero the padding first, since the record may overwrite the rest of this word.
    view.setUint32(end - 4, 0)
    writeRecordHeader(view, offset, flags, keyEnd - keyStart, valueLength, previous, sequence)
    const keyAt = writeRecordTimes(view, offset, run.expiries[i]!, run.stamps[i]!)
    copySlice(run.keys, run.view, keyStart, value === undefined ? keyEnd + valueLength : keyEnd, bytes, view, keyAt)
    if (value !== undefined) bytes.set(value, keyAt + keyEnd - keyStart)
    this.#frameRecords++
    this.#end = end
    return offset
  }

  /**
   * Appends bytes to the value of the record at `offset`. That record must be the last of the uncommitted batch, and
   * its value must end at an offset that is a multiple of 4. The caller must have checked `hasRoom`.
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

  /** Start offset of the open frame (the atomic batch being written), or 0 if there is none. */
  get openFrameStart(): number {
    return this.#frameStart
  }

  /** Number of records in the atomic batch that is being written. */
  get openRecordCount(): number {
    return this.#frameRecords
  }

  /** Returns the offsets of the records in the atomic batch that is being written, in order. */
  openRecords(): number[] {
    const offsets: number[] = []
    for (let offset = this.#frameStart + frameHeaderBytes; offset < this.#end; offset = recordEnd(this.view, offset)) {
      offsets.push(offset)
    }
    return offsets
  }

  /** Starts a multi-record frame. The records appended until `commitFrame` survive a crash atomically. */
  openFrame(): void {
    this.#frameStart = this.#end
    this.#frameRecords = 0
    this.#end += frameHeaderBytes
  }

  /** Commits the atomic batch that `openFrame` began. If this throws, the batch is still open and must be aborted. */
  commitFrame(): void {
    const start = this.#frameStart
    if (this.#frameRecords > 0) {
      finishFrame(this.view, this.bytes, this.salt, start, this.#end, this.#frameRecords)
      this.file.commit(start, this.#end)
      this.#end = align8(this.#end)
    } else this.#end = start
    this.#frameStart = 0
  }

  /** Discards the atomic batch that `openFrame` began. Its bytes stay in place until the next append. */
  abortFrame(): void {
    this.#end = this.#frameStart
    this.#frameStart = 0
  }

  /**
   * Discards the uncommitted batch's records from `offset` on. `kept` is the number of its records before that offset.
   */
  truncateFrame(offset: number, kept: number): void {
    this.#end = offset
    this.#frameRecords = kept
  }

  /** Ends the segment with an empty frame, the seal, from which recovery knows that the tail is complete. */
  seal(): void {
    if (this.#sealed) return
    const end = this.#end + frameHeaderBytes
    finishFrame(this.view, this.bytes, this.salt, this.#end, end, 0)
    this.file.commit(this.#end, end)
    // Include the end marker (seal) in `end`, so that the next fsync covers it. If the marker were lost, recovery would
    // assume that writes are missing before the later segments.
    this.#end = align8(end)
    this.#sealed = true
  }

  /**
   * Writes the end marker (seal) of a segment that recovery opened read-only. `file` must be a second, writable handle
   * to the same file. Unlike `seal`, this does not advance `end` past the marker.
   */
  sealIn(file: SegmentFile): void {
    const end = this.#end + frameHeaderBytes
    finishFrame(viewOf(file.bytes), file.bytes, this.salt, this.#end, end, 0)
    file.commit(this.#end, end)
    this.#sealed = true
  }

  /**
   * Records that the segment is fsynced up to `syncedEnd`, by writing that offset to the segment's header. This write
   * needs no fsync of its own, because a stale offset is still a valid lower bound. A segment that recovery replayed is
   * read-only and will be flushed soon, so it keeps the offset only in memory.
   */
  markSynced(syncedEnd: number): void {
    this.#watermark = { generation: this.#watermark.generation + 1, syncedEnd }
    if (this.#replayed) return
    const { start, end } = writeWatermark(this.view, this.bytes, this.salt, this.#watermark)
    this.file.commit(start, end)
    if (!this.#sealed) this.file.zeroAhead?.(this.#end)
  }
}
