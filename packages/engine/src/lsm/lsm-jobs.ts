import type { MappedPages } from '../io/storage.js'
import type { Job } from '../jobs/job-runner.js'
import type { SegmentExtent } from '../log/segment-jobs.js'
import type { TableExpiry, TableSummary } from '../manifest/manifest-state.js'
import type { VerifyReport } from '../store.js'
import type { LostRange } from '../store-healing.js'
import type { RangeFragment } from './range/range-tombstones.js'
import type { BuiltIndex } from './table/block-index.js'
import type { TableOptions } from './table/table-format.js'

export type LsmJob = FlushJob | CompactJob | BuildJob | VerifyJob | SalvageJob | WarmupJob | SampleJob

/** Writes the records of a sealed segment as one table. */
export interface FlushJob extends Job<WrittenTable[]> {
  type: 'flush'
  segment: string
  segmentNumber: number
  /** Records end here. */
  end: number
  /** The cells of the memtable's index, in shared memory: they have the newest record of each key. */
  cells: Uint32Array
  rangeTombstones: readonly RangeFragment[]
  /** Snapshot sequences, ascending. Records that are visible there are kept. */
  snapshots: readonly number[]
  output: OutputFile
  tables: TableOptions
  /** The segment is kept for `changes`, so it has to be synced. */
  retainsSegment: boolean
  /** The salt of the segment, if records in damaged frames are to be left out. Otherwise they are an error. */
  salvageSalt?: number
}

/** Merges tables into new ones. */
export interface CompactJob extends Job<WrittenTable[]> {
  type: 'compact'
  inputs: InputTable[]
  /** Only keys in `[from, to)` are merged; absent: no bound. */
  from?: Uint8Array | undefined
  to?: Uint8Array | undefined
  /** Files for the new tables, more than it needs. */
  outputs: OutputFile[]
  tableBytes: number
  /** Ascending. No new table covers keys both before such a key and from it on. */
  splitKeys?: readonly Uint8Array[]
  /** Nothing older exists below the inputs: tombstones and expired records are dropped. */
  isBottommost: boolean
  /** Snapshot sequences, ascending. Records that are visible there are kept. */
  snapshots: readonly number[]
  /** Deleted ranges, with those of other tables. A damaged block is skipped if they delete all of its records. */
  overlappingRangeTombstones: readonly RangeFragment[]
  now: number
  tables: TableOptions
  /** No dictionary of the inputs is taken over: it may have pieces of deleted values. */
  rebuildsDictionaries?: boolean
  /** See `WrittenTable.index`. */
  buildsIndexes?: boolean
  /** In shared memory: not 0 when the result is no longer wanted. */
  aborted?: Int32Array
}

/** Reads every byte of the files against its checksums. */
export interface VerifyJob extends Job<VerifyReport> {
  type: 'verify'
  tables: OutputFile[]
  /** Flushed segments that are kept for `changes`; their records are in tables too, and counted there. */
  segments: SegmentExtent[]
}

/** Loads a table into the mapping of the store's thread. It answers whether reads may trust all blocks. */
export interface WarmupJob extends Job<boolean>, OutputFile {
  type: 'warmup'
  digest: number
  pages: MappedPages | undefined
  /** False: this process has written and checked the table. */
  verifies: boolean
}

/** Reads a sample of a table's records. */
export interface SampleJob extends Job<SampledRecord[]> {
  type: 'sample'
  input: InputTable
  count: number
}

export interface SampledRecord {
  readonly key: Uint8Array
  readonly sequence: number
  readonly kind: number
  readonly expiresAt: number
  /** Stored size of the record itself. */
  readonly recordBytes: number
  /** The part of the table's size that the sample represents. */
  readonly bytes: number
}

/** Writes what is readable of a damaged table as a new one. */
export interface SalvageJob extends Job<SalvageResult> {
  type: 'salvage'
  input: InputTable
  /** Absent: the table is not open, and `SalvageResult.lost` stays empty. */
  outline?: TableOutline
  output: OutputFile
  tables: TableOptions
}

/** What an open table has in memory, verified when it was opened. With it, a salvage needs only the file's data blocks. */
export interface TableOutline extends Pick<TableSummary, 'smallestKey' | 'largestKey'> {
  /** The section. */
  index: Uint8Array
  dictionary: Uint8Array
  baseStamp: number
  rangeTombstones: readonly RangeFragment[]
}

export interface SalvageResult {
  /** None if nothing is readable. */
  written: WrittenTable[]
  /** One for each damaged block. */
  lost: LostRange[]
}

/** Writes sorted records as one table. */
export interface BuildJob extends Job<WrittenTable[]> {
  type: 'build'
  /** The bytes of a `RecordBatch`, in shared memory. */
  records: Uint8Array
  output: OutputFile
  tables: TableOptions
}

export interface OutputFile {
  path: string
  number: number
}

export interface InputTable extends OutputFile {
  /** Added to every sequence in the file. */
  sequenceShift: number
}

export interface WrittenTable extends TableSummary, TableExpiry {
  number: number
  /** How many of the records only snapshots see; absent: none. */
  olderVersions?: number
  derivedKeys?: number
  /** Its blocks were read back and checked. */
  checked: boolean
  /** If the job was asked for it, and has read the table back. */
  index?: BuiltIndex
  byKernel?: boolean
}
