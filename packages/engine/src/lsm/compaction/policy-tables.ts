import type { TableExpiry } from '../../manifest/manifest-state.js'
import type { SpannedTable } from './table-span.js'

/** The table metadata that the compaction policies use. */
export interface PolicyTable extends SpannedTable, TableExpiry {
  number: number
  fileBytes: number
  /** Total size of the values before compression. */
  valueBytes?: number
  entries: number
  tombstones: number
  smallestSequence: number
  largestSequence: number
  /** Number of records that were visible only to snapshots when the table was written. */
  olderVersions?: number
}

/** The tables of each level, ordered as in a `Version`: level 0 newest first, and deeper levels by key. */
export type Levels = readonly (readonly PolicyTable[])[]

export interface PolicyOptions {
  /** Number of level 0 tables that triggers a compaction. */
  level0Tables: number
  /** Whether level 0 holds so much garbage that it is compacted however few tables it has. */
  isLevel0Due?: boolean
  /** Size of a full memtable, if that may be less than a quarter of `baseBytes`. */
  memtableBytes?: number | undefined
  /** A merge into existing tables is split into subcompactions of this many input bytes. */
  subcompactionBytesMax?: number
  /**
   * While the last level is at most this size, level 0 is merged directly into it. A larger last level has sorted runs
   * above it.
   */
  baseBytes: number
  /** Target ratio of the last level's size to the total size of the sorted runs above it. */
  growth: number
  /**
   * Maximum number of level 0 tables in one compaction, oldest first. Defaults to 16. It bounds temporary disk use,
   * since the inputs remain until the outputs are complete.
   */
  level0InputsMax?: number
  /**
   * Maximum temporary disk space that one compaction job may use. When level 0 is compacted into a new sorted run, this
   * limits the input size. A merge into the last level that needs more space is split into subcompactions instead.
   */
  jobBytesMax?: number
  /**
   * Whether to compact one table at a time, because the disk may have too little free space to merge all tables of a
   * key range together.
   */
  isTableByTable?: boolean
  /** Target size of a compaction's output tables. If absent, small tables below level 0 are not merged. */
  tableBytes?: number
  /** The smallest sequence in the sealed memtables. */
  unflushedSequence?: number
}

export interface CompactionChoice {
  inputs: number[]
  outputLevel: number
  /** Whether no older records lie below the inputs, so that tombstones and expired records can be dropped. */
  isBottommost: boolean
  /** Whether the inputs are only moved to the output level, without being rewritten. */
  isTrivialMove: boolean
  /** Keys at which the output is split into separate tables. See `CompactJob.splitKeys`. */
  splitKeys?: readonly Uint8Array[]
}

/** Returns how urgent a compaction of level 0 is. It is due from 1. */
export const level0ScoreOf = (levels: Levels, { level0Tables, isLevel0Due }: PolicyOptions): number =>
  Math.max(levels[0]!.length / level0Tables, isLevel0Due === true ? 1 : 0)

export const bytesOf = (tables: readonly PolicyTable[]): number =>
  tables.reduce((sum, table) => sum + table.fileBytes, 0)

/** Returns the total size of the sorted runs, which are the levels between level 0 and the last level. */
export const runBytesOf = (levels: Levels): number =>
  levels.slice(1, -1).reduce((sum, tables) => sum + bytesOf(tables), 0)

export const hasDeletions = (table: PolicyTable): boolean => table.tombstones > 0 || table.rangeSpan !== undefined
