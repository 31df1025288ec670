import type { ReadFile, SegmentFile } from '../io/storage.js'
import { type ReadWindow, SegmentReader } from '../log/segment-reader.js'
import { type DataSummary, emptySummary } from './data-summary.js'

/** A data file that is open for reading, with the live and dead byte accounting that the merge policy uses. */
export class DataFile extends SegmentReader {
  /** The index that identifies this file in keydir entries and in the `FileTable`. */
  readonly index: number
  /** Whether a merge or a repair wrote the file. Otherwise it was written as a log segment. */
  readonly merged: boolean
  /**
   * Bytes of the records that the keydir points at. This may be up to 1/2000 too high, because hints round up record
   * sizes above 16 KiB.
   */
  liveBytes = 0
  summary: DataSummary = emptySummary()
  /**
   * Total size of the tombstones that must be kept, because other files still hold older records of the deleted keys.
   * `pinnedBy` lists those files.
   */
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
    if ('mapping' in source) adviseRandomIfUnmapped(source)
  }

  override finalize(source: ReadFile): void {
    super.finalize(source)
    adviseRandomIfUnmapped(source)
  }
}

/** Turns off the kernel's readahead, which would take the two reads of one record for a sequential scan. */
function adviseRandomIfUnmapped(file: ReadFile): void {
  if (file.mapping === undefined) file.advise(0, file.size, 'random')
}
