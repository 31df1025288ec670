import type { Catalog } from '../interface/catalog.js'

/** A table's properties, which are available without opening the file. */
export interface TableSummary {
  fileBytes: number
  /** Number of records, including tombstones and older versions. */
  entries: number
  tombstones: number
  smallestKey: Uint8Array
  largestKey: Uint8Array
  smallestSequence: number
  largestSequence: number
  keyBytes: number
  valueBytes: number
  /** Earliest expiry time of any record, or 0 if no record expires. */
  soonestExpiry: number
  /** CRC-32 over the checksums of all blocks, filter and index. It identifies the table's content. */
  digest: number
  /**
   * The key range from the first range tombstone's lower bound to the last one's upper bound. Absent if the table has
   * none.
   */
  rangeSpan?: RangeSpan
}

export interface RangeSpan {
  lower: Uint8Array
  /** Exclusive upper bound, or `undefined` if unbounded. */
  upper: Uint8Array | undefined
}

/**
 * A table's expiry statistics, for compaction. They are stored only in the manifest, so they are absent for a table
 * that `repairStore` has recovered without a manifest.
 */
export interface TableExpiry {
  /** Time by which about half of the records are expired or tombstones. Absent if more than half never expire. */
  halfExpiry?: number
  /** Time by which all records are expired or tombstones. Absent if some never expire. */
  latestExpiry?: number
}

/** The manifest's metadata for a live table: its file number, level and properties. */
export interface TableMeta extends TableSummary, TableExpiry {
  number: number
  level: number
  /** Number of records that were visible only to snapshots when the table was written. Absent means 0. */
  olderVersions?: number
  /** Number of history and index records, minus their tombstones. Absent means 0. */
  derivedKeys?: number
  /**
   * Offset added to every sequence number in an ingested table's file. `smallestSequence` and `largestSequence` already
   * include it.
   */
  sequenceShift?: number
  /** Whether this process wrote the table and verified its checksums. Not stored in the manifest. */
  checked?: boolean
}

/** The JSON form of `TableMeta`, with base64 keys. */
export interface TableEntry extends Omit<TableMeta, 'smallestKey' | 'largestKey' | 'rangeSpan' | 'checked'> {
  smallestKey: string
  largestKey: string
  rangeSpan?: { lower: string; upper?: string }
}

/**
 * A segment in the manifest. If `end` is set, the segment was fsynced up to that offset, so a missing record before it
 * is corruption.
 */
export interface SegmentEntry {
  number: number
  /** The salt from the segment's header, which distinguishes it from another store's segment with the same number. */
  salt: number
  end?: number
  /** Whether this is a Bitcask merge output rather than a log segment. */
  merged?: boolean
}

/** Bitcask's settings in the manifest. Their presence marks the directory as a Bitcask store. */
export interface BitcaskMetadata {
  /** Secret key of the hash function that identifies record keys in hint files. */
  secret: readonly [number, number]
}

/**
 * Manifest state of a standalone write-ahead log (`RecordLog`). Its presence marks the directory as such a log rather
 * than a key-value store.
 */
export interface RecordLogMetadata {
  /**
   * Id of a value in shared memory that holds the log's end position, and survives a process crash. The id is set while
   * the log may have records that are not fsynced. If the value is gone, as after a reboot, recovery cannot prove that
   * the log is complete.
   */
  unsyncedIn?: string
}

/**
 * A Bitcask keydir snapshot, written when the store was closed. It is valid only for exactly the segments that the
 * manifest lists.
 */
export interface KeydirEntry {
  number: number
  /** The salt from the header of the keydir snapshot file. */
  salt: number
}

/** A flushed log segment that is retained so that `Store.changes` can read it. It is complete and fsynced. */
export interface RetainedSegmentEntry {
  number: number
  salt: number
  end: number
  /** File size in bytes. */
  bytes: number
  smallestSequence: number
  largestSequence: number
}

/**
 * A range of sequence numbers that was skipped when the store was opened, to keep record versions unique. `from` is the
 * last recovered sequence number, and new writes are numbered above `to`. See `sequence-jump-policy.ts`.
 */
export interface SequenceJump {
  from: number
  to: number
  /** Time of the open that created this gap in sequence numbers, by the system clock, in Unix milliseconds. */
  atMs: number
  /**
   * Total count of the sequence numbers that were skipped when the store was opened on earlier occasions. The latest
   * skipped range, `from` to `to`, is not included.
   */
  skipped: number
  /**
   * Ranges of sequence numbers that were skipped when the store was opened on earlier occasions, oldest first. A range
   * is kept while it may still lie between two existing log segments.
   */
  earlier?: [from: number, to: number][]
}

/**
 * The database's metadata (`Catalog`), and the state that keeps the change history consistent across restarts. Requires
 * manifest version 2.
 */
export interface CatalogState {
  readonly value: Catalog
  /** Upper bound on the hybrid timestamps of all commits and of all history (change log) cursors. */
  readonly reserved: number
  /**
   * Id of the shared memory (`HistoryWitness`) that records the latest commit sent to clients that follow the history
   * (change log). It is set while the store is open with history enabled, so finding it at startup means a crash. If
   * the memory is gone too, the machine may have lost power, and with it commits that those clients had received.
   */
  readonly openIn?: string | undefined
  /**
   * Set if this manifest was written by a checkpoint (`copied`) or a repair (`repaired`). A later open clears it, after
   * giving a copy its own database id, or telling a repaired store's history readers to reread all records.
   */
  readonly past?: 'copied' | 'repaired'
  /**
   * Whether a repair or a cluster may have changed records without updating their indexes. The next open then rebuilds
   * the indexes.
   */
  readonly hasStaleIndexes?: boolean
  /**
   * Set while the metadata holds only settings that do not affect writes, such as users or eviction, which are edited
   * through `Store.bareCatalog`. Writes then get no commit timestamps, history or index entries.
   */
  readonly isBare?: true
  /** The store's sequence number when a cluster took over its metadata, through `StoreCatalog.handOver`. */
  readonly handedOverAt?: number
}

/** One atomic change of the set of live files. */
export interface ManifestEdit {
  /** Next file number to allocate. All lower numbers may have been used. */
  nextFile?: number
  /** All writes up to this sequence number are flushed or cleared, and need no replay. */
  sequence?: number
  addTables?: TableEntry[]
  dropTables?: number[]
  addSegments?: SegmentEntry[]
  dropSegments?: number[]
  /** Segments that leave the write-ahead log, but are retained so that `Store.changes` can read them. */
  addKept?: RetainedSegmentEntry[]
  dropKept?: number[]
  bitcask?: BitcaskMetadata
  recordLog?: RecordLogMetadata
  /** Whether a repair has changed the store. See `StoreHealing.wasRepaired`. */
  repaired?: boolean
  /** The range of sequence numbers that was skipped when the store was last opened, to keep record versions unique. */
  leap?: SequenceJump
  /**
   * Set by a checkpoint or a repair. The store that it started from may have had later writes, so sequence numbers
   * above this store's last one may already have been used. The flag is cleared once an open has skipped past such
   * numbers.
   */
  mayBeBehind?: boolean
  catalog?: CatalogState
  /**
   * Snapshot of Bitcask's in-memory index (keydir). It appears only in the last edit of a closed store, because the
   * manifest that is written after reopening omits it.
   */
  keydir?: KeydirEntry
}

export interface ManifestState {
  /** The format version in the manifest's header. It never decreases. */
  format: number
  nextFile: number
  sequence: number
  tables: Map<number, TableMeta>
  segments: Map<number, SegmentEntry>
  /** Flushed log segments retained so that `Store.changes` can read them, oldest first. */
  kept: Map<number, RetainedSegmentEntry>
  bitcask?: BitcaskMetadata
  recordLog?: RecordLogMetadata
  repaired?: boolean
  leap?: SequenceJump
  mayBeBehind?: boolean
  catalog?: CatalogState
  keydir?: KeydirEntry
}

export const emptyState = (): ManifestState => ({
  format: 1,
  nextFile: 1,
  sequence: 0,
  tables: new Map(),
  segments: new Map(),
  kept: new Map(),
})

const toText = (bytes: Uint8Array) => bytes.toBase64()
const toBytes = (text: string) => new Uint8Array(Buffer.from(text, 'base64'))

export function tableEntry(meta: TableMeta): TableEntry {
  const { rangeSpan, checked: _, ...rest } = meta
  const record = { ...rest, smallestKey: toText(meta.smallestKey), largestKey: toText(meta.largestKey) }
  if (rangeSpan === undefined) return record
  const { lower, upper } = rangeSpan
  return { ...record, rangeSpan: { lower: toText(lower), ...(upper && { upper: toText(upper) }) } }
}

function tableMeta(record: TableEntry): TableMeta {
  const { rangeSpan, ...rest } = record
  const meta = { ...rest, smallestKey: toBytes(record.smallestKey), largestKey: toBytes(record.largestKey) }
  if (rangeSpan === undefined) return meta
  const { lower, upper } = rangeSpan
  return { ...meta, rangeSpan: { lower: toBytes(lower), upper: upper === undefined ? undefined : toBytes(upper) } }
}

export function applyEdit(state: ManifestState, edit: ManifestEdit): void {
  state.nextFile = Math.max(state.nextFile, edit.nextFile ?? 0)
  state.sequence = Math.max(state.sequence, edit.sequence ?? 0)
  for (const number of edit.dropTables ?? []) state.tables.delete(number)
  for (const record of edit.addTables ?? []) state.tables.set(record.number, tableMeta(record))
  for (const number of edit.dropSegments ?? []) state.segments.delete(number)
  for (const segment of edit.addSegments ?? []) state.segments.set(segment.number, segment)
  for (const number of edit.dropKept ?? []) state.kept.delete(number)
  for (const segment of edit.addKept ?? []) state.kept.set(segment.number, segment)
  if (edit.bitcask !== undefined) state.bitcask = edit.bitcask
  if (edit.recordLog !== undefined) state.recordLog = edit.recordLog
  if (edit.repaired !== undefined) state.repaired = edit.repaired
  if (edit.leap !== undefined) state.leap = edit.leap
  if (edit.mayBeBehind !== undefined) state.mayBeBehind = edit.mayBeBehind
  if (edit.catalog !== undefined) state.catalog = edit.catalog
  if (edit.keydir !== undefined) state.keydir = edit.keydir
}

/** Returns the full state as one edit, which is the first edit of a new manifest. */
export function snapshotEdit(state: ManifestState): ManifestEdit {
  return {
    nextFile: state.nextFile,
    sequence: state.sequence,
    addTables: [...state.tables.values()].map(tableEntry),
    addSegments: [...state.segments.values()],
    ...(state.kept.size > 0 && { addKept: [...state.kept.values()] }),
    ...(state.bitcask && { bitcask: state.bitcask }),
    ...(state.recordLog && { recordLog: state.recordLog }),
    ...(state.repaired && { repaired: true }),
    ...(state.leap && { leap: state.leap }),
    ...(state.mayBeBehind && { mayBeBehind: true }),
    ...(state.catalog && { catalog: state.catalog }),
  }
}
