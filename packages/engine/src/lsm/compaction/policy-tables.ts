import type { TableExpiry } from '../../manifest/manifest-state.js'
import type { SpannedTable } from './table-span.js'

/** What the choice of a compaction needs to know of a table. */
export interface PolicyTable extends SpannedTable, TableExpiry {
  number: number
  fileBytes: number
  entries: number
  tombstones: number
  smallestSequence: number
  largestSequence: number
  /** Records that only snapshots saw when the table was written. */
  olderVersions?: number
}

/** As in a `Version`: each level below 0 is in key order. */
export type Levels = readonly (readonly PolicyTable[])[]

export interface CompactionChoice {
  inputs: number[]
  outputLevel: number
  /** Nothing older lies below the inputs: tombstones and expired records can be dropped. */
  bottom: boolean
  /** The inputs only change their level: nothing is rewritten. */
  move: boolean
  /** See `CompactJob`. */
  cuts?: readonly Uint8Array[]
}

export const bytesOf = (tables: readonly PolicyTable[]): number =>
  tables.reduce((sum, table) => sum + table.fileBytes, 0)

/** Of the levels between level 0 and the last one. */
export const runBytesOf = (levels: Levels): number =>
  levels.slice(1, -1).reduce((sum, tables) => sum + bytesOf(tables), 0)

export const hasDeletions = (table: PolicyTable): boolean => table.tombstones > 0 || table.rangeSpan !== undefined
