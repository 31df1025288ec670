import type { SegmentFile } from '../io/storage.js'
import type { RecordFields } from '../log/record.js'
import { frameBytes, timeFlags } from '../log/segment-format.js'
import type { ReadWindow } from '../log/segment-reader.js'
import { SegmentWriter } from '../log/segment-writer.js'
import { DataFile } from './data-file.js'

/** Returns a record's size in a data file when it has its own frame, which is the most space it can take. */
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
   * A finalized file counts as fully synced: the finalize job has fsynced it, and its segment may already be closed.
   */
  override get syncedEnd(): number {
    return this.data.isFinalized ? this.end : super.syncedEnd
  }
}
