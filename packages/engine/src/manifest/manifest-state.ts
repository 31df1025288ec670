import type { Catalog } from '../catalog.js'

/** What is known of a table without opening it. */
export interface TableSummary {
  fileBytes: number
  /** Records, tombstones and older versions included. */
  entries: number
  tombstones: number
  smallestKey: Uint8Array
  largestKey: Uint8Array
  smallestSequence: number
  largestSequence: number
  keyBytes: number
  valueBytes: number
  /** 0: no record expires. */
  soonestExpiry: number
  /** CRC-32 over the checksums of all blocks, filter and index. It identifies the table's content. */
  digest: number
  /** From the lower bound of the first range tombstone to the upper bound of the last. Absent: there are none. */
  rangeSpan?: RangeSpan
}

export interface RangeSpan {
  lower: Uint8Array
  /** `undefined`: no upper bound. */
  upper: Uint8Array | undefined
}

/**
 * When the records of a table expire, as far as compaction needs to know. Only the manifest has it: a table that
 * `repairStore` has found without a manifest lacks both.
 */
export interface TableExpiry {
  /** About half of the records have expired then, or are tombstones. Absent: more than half stay. */
  halfExpiry?: number
  /** All records have expired then, or are tombstones. Absent: some stay. */
  latestExpiry?: number
}

/** A live table: its level, and a summary that makes it unnecessary to open it. */
export interface TableMeta extends TableSummary, TableExpiry {
  number: number
  level: number
  /** Number of records that only snapshots could see when the table was written. Absent: none. */
  olderVersions?: number
  /** Its records of history and indexes, less their tombstones. Absent: 0. */
  derivedKeys?: number
  /**
   * For an ingested table: added to every sequence in the file. `smallestSequence` and `largestSequence` include it.
   */
  sequenceShift?: number
  /** This process wrote the table and verified it. */
  checked?: boolean
}

/** `TableMeta` as JSON has it. */
export interface TableEntry extends Omit<TableMeta, 'smallestKey' | 'largestKey' | 'rangeSpan' | 'checked'> {
  smallestKey: string
  largestKey: string
  rangeSpan?: { lower: string; upper?: string }
}

/** A listed segment. If `end` is set, records up to it were synced, and none of them may be missing. */
export interface SegmentEntry {
  number: number
  /** From its header. It tells the segment from one of another store with the same number. */
  salt: number
  end?: number
  /** Bitcask: the file was written by a merge. */
  merged?: boolean
}

/** Present only in the manifest of a Bitcask store. */
export interface BitcaskMetadata {
  /** Key of the hash that stands for keys in hint files. */
  secret: readonly [number, number]
}

/** Present only in the manifest of a record log. */
export interface RecordLogMetadata {
  /**
   * Records may have been written that no sync covers. This is the id of the witness that has the end of the log; without
   * that witness nobody knows whether all are there. Absent: there are no such records.
   */
  unsyncedIn?: string
}

/** Bitcask: a snapshot of the keydir, written when the store was closed. It fits exactly these segments. */
export interface KeydirEntry {
  number: number
  /** From its header. */
  salt: number
}

/** A flushed segment that is kept for `changes`. It is complete and on disk. */
export interface RetainedSegmentEntry {
  number: number
  salt: number
  end: number
  /** Of the file. */
  bytes: number
  smallestSequence: number
  largestSequence: number
}

/** After an open the sequence goes on above `to` instead of `from`: see `sequence-jump-policy.ts`. */
export interface SequenceJump {
  from: number
  to: number
  /** When the store was opened, by the clock of the machine. */
  atMs: number
  /** Sequences that earlier leaps have left out. */
  skipped: number
  /** Those of them that may lie between two parts of the log, oldest first. */
  earlier?: [from: number, to: number][]
}

/** The catalog, and what keeps the history right from one open to the next. Not in a manifest of version 1. */
export interface CatalogState {
  readonly value: Catalog
  /** No commit and no cursor has a later hybrid time. */
  readonly reserved: number
  /** The store is open with history on. This is the id of a witness: if that is gone, the machine may have lost writes. */
  readonly openIn?: string | undefined
  /** A checkpoint or a repair has written the manifest, and the history does not show that yet. */
  readonly past?: 'copied' | 'repaired'
  /** Records may have changed without their indexes, by a repair or in a cluster. The next open builds them again. */
  readonly hasStaleIndexes?: boolean
  /** Only `Store.bareCatalog` has changed it, so the store writes as without a catalog. */
  readonly isBare?: true
  /** The sequence at `StoreCatalog.handOver`. */
  readonly handedOverAt?: number
}

/** One atomic change of the set of live files. */
export interface ManifestEdit {
  /** Numbers below this may have been used for files. */
  nextFile?: number
  /** All writes up to this sequence are in the tables listed so far. */
  sequence?: number
  addTables?: TableEntry[]
  dropTables?: number[]
  addSegments?: SegmentEntry[]
  dropSegments?: number[]
  /** Of those dropped. */
  addKept?: RetainedSegmentEntry[]
  dropKept?: number[]
  bitcask?: BitcaskMetadata
  recordLog?: RecordLogMetadata
  /** See `StoreHealing.wasRepaired`. */
  repaired?: boolean
  /** The latest one. */
  leap?: SequenceJump
  /** A checkpoint or a repair has written the manifest, and there was no leap since: later writes may have existed. */
  mayBeBehind?: boolean
  catalog?: CatalogState
  /** Always in the last edit: opening the store for writing begins a manifest without it. */
  keydir?: KeydirEntry
}

export interface ManifestState {
  /** The version in the manifest's header. It never falls. */
  format: number
  nextFile: number
  sequence: number
  tables: Map<number, TableMeta>
  segments: Map<number, SegmentEntry>
  /** Oldest first. */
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

const toText = (bytes: Uint8Array) => Buffer.from(bytes).toString('base64')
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

/** The whole state as one edit, with which a new manifest begins. */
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
