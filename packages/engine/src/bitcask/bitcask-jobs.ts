import type { Job } from '../jobs/job-runner.js'
import type { VerifyReport } from '../store.js'
import type { DataSummary } from './data-summary.js'
import type { DataFileId } from './hint-format.js'

export type BitcaskJob = FinalizeJob | MergeJob | VerifyDataJob

/** A data file, whose records lie before `end`. */
export interface DataFileExtent extends DataFileId {
  path: string
}

/** Syncs a sealed file, verifies every frame, writes its hint file, and cuts off the unused space. */
export interface FinalizeJob extends Job<void> {
  type: 'finalize'
  data: DataFileExtent
  hint: string
  secret: readonly [number, number]
}

export interface MergeInput extends DataFileExtent {
  /** Offsets of the records that the keydir points at, unsorted, in shared memory. */
  live: Uint32Array[]
}

/** Copies the live records of data files, and the tombstones that are still needed, to new files. */
export interface MergeJob extends Job<MergeResult> {
  type: 'merge'
  inputs: MergeInput[]
  /** All other finalized files. A tombstone is still needed while one of them has an older record of its key. */
  others: { data: DataFileExtent; hint: string; smallestSequence: number }[]
  outputs: MergeOutputFile[]
  outputBytes: number
  secret: readonly [number, number]
  /** Records that expire at or before this time are dropped. */
  now: number
  /**
   * The log segments. They have newer versions of records that the merge drops, and are synced before it ends:
   * otherwise a power cut could lose both versions.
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
  /** Bytes of its tombstones, and the numbers of the files that have older records of their keys. */
  pinnedBytes: number
  pinnedBy: number[]
}

/** Where the live records of the inputs are now: one element of each array for a record, ascending by slot. */
export interface MovedRecords {
  slots: Uint16Array
  hashes: Uint32Array
  /** Index of the input, and the offset in it. */
  inputs: Uint16Array
  oldOffsets: Uint32Array
  /** Index of the written file, and the offset in it. -1: the record had expired and was not copied. */
  outputs: Int32Array
  offsets: Uint32Array
  /** Bytes of the copy, as `recordFrameBytes` counts them. */
  sizes: Uint32Array
}

export interface MergeResult {
  written: MergedFile[]
  moved: MovedRecords
  tombstonesDropped: number
  /** The merge has read the data files of these hints instead. */
  unusableHints: { file: string; reason: string }[]
}
