import type { TableExpiry } from '../../manifest/manifest-state.js'
import type { SpannedTable } from './table-span.js'

/** What the choice of a compaction needs to know of a table. */
export interface PolicyTable extends SpannedTable, TableExpiry {
  number: number
  fileBytes: number
  /** Uncompressed. */
  valueBytes?: number
  entries: number
  tombstones: number
  smallestSequence: number
  largestSequence: number
  /** Records that only snapshots saw when the table was written. */
  olderVersions?: number
}

/** As in a `Version`: each level below 0 is in key order. */
export type Levels = readonly (readonly PolicyTable[])[]

export interface PolicyOptions {
  /** Level 0 is compacted from this many tables on. */
  level0Tables: number
  /** Level 0 is merged straight into a last level of up to this size. A larger one has runs above it. */
  baseBytes: number
  /** How many times larger the last level is than the runs above it together. */
  growth: number
  /** Of level 0 the oldest so many go down together: inputs stay on disk until the outputs are there too. */
  level0InputsMax?: number
  /** The free disk space that a job may take. It limits the size of a new run. A merge into the last level is split into pieces instead. */
  jobBytesMax?: number
  /** The disk may have no room for the merge of a slice. */
  isTableByTable?: boolean
  /** Size of the tables that a compaction writes. Absent: small tables below level 0 are not merged. */
  tableBytes?: number
  /** The smallest sequence in the sealed memtables. */
  unflushedSequence?: number
}

export interface CompactionChoice {
  inputs: number[]
  outputLevel: number
  /** Nothing older lies below the inputs: tombstones and expired records can be dropped. */
  isBottommost: boolean
  /** The inputs only change their level: nothing is rewritten. */
  isTrivialMove: boolean
  /** See `CompactJob`. */
  splitKeys?: readonly Uint8Array[]
}

export const bytesOf = (tables: readonly PolicyTable[]): number =>
  tables.reduce((sum, table) => sum + table.fileBytes, 0)

/** Of the levels between level 0 and the last one. */
export const runBytesOf = (levels: Levels): number =>
  levels.slice(1, -1).reduce((sum, tables) => sum + bytesOf(tables), 0)

export const hasDeletions = (table: PolicyTable): boolean => table.tombstones > 0 || table.rangeSpan !== undefined
