import type { VerifyReport } from '../interface/store.js'
import type { LostRange } from '../interface/store-healing.js'
import type { MappedPages } from '../io/storage.js'
import type { Job } from '../jobs/job-runner.js'
import type { SegmentExtent } from '../log/segment-jobs.js'
import type { TableExpiry, TableSummary } from '../manifest/manifest-state.js'
import type { RangeFragment } from './range/range-tombstones.js'
import type { BuiltIndex } from './table/block-index.js'
import type { HashIndexData } from './table/hash-index.js'
import type { TableOptions } from './table/table-format.js'

export type LsmJob = FlushJob | CompactJob | BuildJob | VerifyJob | SalvageJob | WarmupJob | HashIndexJob | SampleJob

/** Writes the records of a sealed log segment, which is also a memtable, as one table. */
export interface FlushJob extends Job<WrittenTable[]> {
  type: 'flush'
  segment: string
  segmentNumber: number
  /** Offset in the log segment at which its last record ends. */
  end: number
  /** The slots of the memtable's hash table, in shared memory. They point to the newest record of each key. */
  cells: Uint32Array
  rangeTombstones: readonly RangeFragment[]
  /** Ascending sequences of the open snapshots. Records visible to these snapshots are kept. */
  snapshots: readonly number[]
  output: OutputFile
  tables: TableOptions
  /** Whether the segment is retained for `changes`, in which case the job must fsync it. */
  retainsSegment: boolean
  /** The log segment's checksum salt. If set, the flush omits records whose checksums fail, instead of throwing. */
  salvageSalt?: number
}

/** Merges tables into new ones. */
export interface CompactJob extends Job<WrittenTable[]> {
  type: 'compact'
  inputs: InputTable[]
  /** Only keys in `[from, to)` are merged. An absent bound means unbounded. */
  from?: Uint8Array | undefined
  to?: Uint8Array | undefined
  /** Names and numbers reserved for the output tables. There are more than the job normally needs. */
  outputs: OutputFile[]
  tableBytes: number
  /**
   * Ascending keys at which the output is split into separate tables. A new table starts at the first record at or
   * after each of these keys.
   */
  splitKeys?: readonly Uint8Array[]
  /** Whether no older records lie below the inputs, so that tombstones and expired records can be dropped. */
  isBottommost: boolean
  /** Ascending sequences of the open snapshots. Records visible to these snapshots are kept. */
  snapshots: readonly number[]
  /**
   * The range tombstones of all tables, not only the inputs, within the job's key range. A corrupt block is skipped if
   * they cover all its records.
   */
  overlappingRangeTombstones: readonly RangeFragment[]
  now: number
  tables: TableOptions
  /**
   * Whether to build new compression dictionaries instead of reusing those of the input tables. A reused dictionary may
   * still contain fragments of deleted values.
   */
  rebuildsDictionaries?: boolean
  /** Whether to return each output table's in-memory block index. See `WrittenTable.index`. */
  buildsIndexes?: boolean
  /** Abort flag in shared memory. A nonzero value cancels the job. */
  aborted?: Int32Array
}

/** Verifies the checksums of entire table and segment files. */
export interface VerifyJob extends Job<VerifyReport> {
  type: 'verify'
  tables: OutputFile[]
  /**
   * Log segments to verify. Their records are not counted in the report, because a flushed segment that is retained for
   * `Store.changes` holds records that are also in tables.
   */
  segments: SegmentExtent[]
}

/**
 * Prefaults a table's pages in the memory mapping through which the store reads the table. The job's result is true if
 * reads may then treat all the table's blocks as verified.
 */
export interface WarmupJob extends Job<boolean>, OutputFile {
  type: 'warmup'
  digest: number
  pages: MappedPages | undefined
  /** Whether to verify the blocks too. False if this process has written and verified the table. */
  verifies: boolean
}

/** Builds a table's hash index. The result is `undefined` if the table cannot have one. */
export interface HashIndexJob extends Job<HashIndexData | undefined>, OutputFile {
  type: 'hash-index'
  digest: number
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
  /** Number of table bytes that this sample represents. */
  readonly bytes: number
}

/** Copies the readable records of a corrupt table to a new table. */
export interface SalvageJob extends Job<SalvageResult> {
  type: 'salvage'
  input: InputTable
  /**
   * The index and other metadata of the corrupt table, if it is open. Without them, the job does not report the key
   * ranges of the corrupt blocks in `SalvageResult.lost`.
   */
  outline?: TableOutline
  output: OutputFile
  tables: TableOptions
}

/**
 * A table's metadata as kept in memory, verified when the table was opened. A salvage job that receives this metadata
 * does not need the file's own copy, which may be corrupt, and uses only the data blocks.
 */
export interface TableOutline extends Pick<TableSummary, 'smallestKey' | 'largestKey'> {
  /** The encoded index section. */
  index: Uint8Array
  dictionary: Uint8Array
  baseStamp: number
  rangeTombstones: readonly RangeFragment[]
}

export interface SalvageResult {
  /** The replacement table, or an empty array if nothing was readable. */
  written: WrittenTable[]
  /** The key range of each corrupt block. */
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
  /** Offset that is added to every sequence stored in the file. */
  sequenceShift: number
  /** The table's digest in the manifest. If given, a compaction treats a file with another digest as corrupt. */
  digest?: number
}

export interface WrittenTable extends TableSummary, TableExpiry {
  number: number
  /** Number of records that are visible only to snapshots. Absent means 0. */
  olderVersions?: number
  derivedKeys?: number
  /** Whether the table's blocks were read back and verified. */
  checked: boolean
  /**
   * The table's in-memory block index, built by the job so that the store's own thread need not build it. Present only
   * if the job had `buildsIndexes` and has read the finished table back for verification.
   */
  index?: BuiltIndex
  /** Whether the WebAssembly kernel wrote the table. */
  byKernel?: boolean
}
