import type { VerifyReport } from '../interface/store.js'
import type { Job } from '../jobs/job-runner.js'
import type { DataSummary } from './data-summary.js'
import type { DataFileId } from './hint-format.js'

export type BitcaskJob = FinalizeJob | MergeJob | VerifyDataJob

/** Describes a data file to a job. The file's records end at offset `end`. */
export interface DataFileExtent extends DataFileId {
  path: string
}

/** Fsyncs a sealed file, verifies every frame, writes its hint file, and truncates the unused space. */
export interface FinalizeJob extends Job<void> {
  type: 'finalize'
  data: DataFileExtent
  hint: string
  secret: readonly [number, number]
}

export interface MergeInput extends DataFileExtent {
  /** Offsets of the file's live records, as unsorted chunks in shared memory. */
  live: Uint32Array[]
}

/** Copies the live records of data files, and the tombstones that are still needed, to new files. */
export interface MergeJob extends Job<MergeResult> {
  type: 'merge'
  inputs: MergeInput[]
  /** All other finalized files. A tombstone must be kept while any of them has an older record of its key. */
  others: { data: DataFileExtent; hint: string; smallestSequence: number }[]
  outputs: MergeOutputFile[]
  outputBytes: number
  secret: readonly [number, number]
  /** Records that expire at or before this time are dropped. */
  now: number
  /**
   * Paths of the unfinalized log segments, which the job fsyncs. They hold newer versions of records that the merge
   * drops, so without the fsync a power loss could destroy both versions.
   */
  logs: string[]
}

export interface MergeOutputFile {
  number: number
  salt: number
  path: string
  hint: string
}

export interface VerifyDataJob extends Job<VerifyReport> {
  type: 'verify-data'
  data: DataFileExtent
  hint: string
}

export interface MergedFile extends DataFileId {
  summary: DataSummary
  /**
   * Total size of the file's tombstones. They must be kept because other files, listed in `pinnedBy`, still hold older
   * records of the deleted keys.
   */
  pinnedBytes: number
  pinnedBy: number[]
}

/**
 * Maps the live input records of a merge to their new locations. The arrays are parallel, with one element per record,
 * sorted by the key's Redis hash slot.
 */
export interface MovedRecords {
  slots: Uint16Array
  hashes: Uint32Array
  /** Index of the record's input file. `oldOffsets` has its offset in that file. */
  inputs: Uint16Array
  oldOffsets: Uint32Array
  /**
   * Index of the record's output file, or -1 if the record had expired and was not copied. `offsets` has its offset in
   * that file.
   */
  outputs: Int32Array
  offsets: Uint32Array
  /** Size of the copied record, as computed by `recordFrameBytes`. */
  sizes: Uint32Array
}

export interface MergeResult {
  written: MergedFile[]
  moved: MovedRecords
  tombstonesDropped: number
  /** Hint files that the job could not use. It read their data files instead. */
  unusableHints: { file: string; reason: string }[]
}
