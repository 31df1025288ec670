import type { ReadFile, SegmentFile } from '../io/storage.js'
import { type ReadWindow, SegmentReader } from '../log/segment-reader.js'
import { type DataSummary, emptySummary } from './data-summary.js'

/** A data file, open for reading, and what the keydir and the merges know of it. */
export class DataFile extends SegmentReader {
  /** The number of the file in entries of the keydir. */
  readonly index: number
  readonly merged: boolean
  /**
   * Bytes of the records that the keydir points at. Hints round the sizes of records above 16 KiB up by at most 1/2000,
   * so that it may be as much too high.
   */
  liveBytes = 0
  summary: DataSummary = emptySummary()
  /** Bytes of tombstones that are still needed, and the numbers of the files that have older records of their keys. */
  pinnedBytes = 0
  pinnedBy: readonly number[] = []

  constructor(
    identity: { number: number; index: number; merged: boolean; salt: number },
    source: SegmentFile | ReadFile,
    window: ReadWindow,
    extent: { readonly end: number },
  ) {
    super(identity, source, window, extent)
    this.index = identity.index
    this.merged = identity.merged
  }
}
