import type { SegmentFile } from '../io/storage.js'
import type { RecordFields } from '../log/record.js'
import { frameBytes, timeFlags } from '../log/segment-format.js'
import type { ReadWindow } from '../log/segment-reader.js'
import { SegmentWriter } from '../log/segment-writer.js'
import { DataFile } from './data-file.js'

/**
 * Returns the most space that a record can take in a data file: its size when it is the only record in its checksummed
 * frame.
 */
export const recordFrameBytes = ({ keyStart, keyEnd, valueStart, valueEnd, expiresAt, stamp }: RecordFields) =>
  frameBytes(keyEnd - keyStart, valueEnd - valueStart, timeFlags(expiresAt, stamp))

/** The log segment that accepts a Bitcask store's writes. `data` exposes the same file for reading. */
export class ActiveFile extends SegmentWriter {
  readonly data: DataFile

  constructor(number: number, index: number, segment: SegmentFile, salt: number, window: ReadWindow) {
    super(number, segment, salt)
    this.writeHeader()
    this.data = new DataFile({ number, index, merged: false, salt }, segment, window, this)
  }

  /**
   * Offset up to which the file is fsynced. A finalized file counts as fully synced, because the background job that
   * wrote its hint also fsynced it. Its writable segment may already be closed.
   */
  override get syncedEnd(): number {
    return this.data.isFinalized ? this.end : super.syncedEnd
  }
}
