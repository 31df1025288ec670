import { noBytes } from '../bytes/copy-bytes.js'
import { valueBytesMax } from '../interface/store.js'
import type { SegmentFile } from '../io/storage.js'
import { kindPut } from '../log/record.js'
import { frameBytes } from '../log/segment-format.js'
import type { ReadWindow } from '../log/segment-reader.js'
import { SegmentWriter } from '../log/segment-writer.js'
import { RecordFile } from './record-file.js'

/** A writable record log segment, with a reader for the same file. */
export class RecordSegment extends SegmentWriter {
  readonly reader: RecordFile
  /** Offset of the last record if `extend` may append to it, otherwise 0. */
  #lastOffset = 0

  constructor(number: number, file: SegmentFile, salt: number, window: ReadWindow) {
    super(number, file, salt)
    this.writeHeader()
    this.reader = new RecordFile({ number, salt }, file, window, this)
    this.reader.enableVerification(file.capacity)
  }

  /** Appends an uncommitted record, and returns its log position. The caller must have ensured enough free space. */
  add(source: Uint8Array, start: number, end: number): number {
    if (this.openFrameStart === 0) this.openFrame()
    const position = this.reader.positionOf(this.end)
    const offset = this.append(noBytes, 0, 0, source, start, end, kindPut, 0, 0, 0, position, this.openFrameStart)
    this.#lastOffset = (end - start) % 4 === 0 ? offset : 0
    return position
  }

  /**
   * Appends bytes to the last record if it is still uncommitted, and returns whether it did. See `RecordLog.extend`.
   */
  extend(source: Uint8Array, start: number, end: number): boolean {
    const length = end - start
    const offset = this.#lastOffset
    const isOpen = this.openFrameStart !== 0 && offset > this.openFrameStart
    if (!isOpen || length % 4 !== 0 || this.end - offset + length > valueBytesMax) return false
    if (!this.hasRoom(frameBytes(0, length, 0))) return false
    this.extendValue(offset, source, start, end)
    return true
  }
}
