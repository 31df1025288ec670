import { Buffer } from 'node:buffer'
import { copyBytes, type Entry, hasRedoRecords, versionMin, viewOf } from '@caskade/engine'
import { compareSlices, recordIs, tagIs } from '@caskade/engine/internal'

/*
 * docs/internals/backup-formats.md#backup-record-format
 *
 *   kind and tag u8 | key length u32 | value length u32 | expires at f64 | stamp f64 | [time f64] | key | value
 */

/**
 * Record kinds, indexed by the lowest 3 bits of the flags byte.
 * - `sibling`: one of a key's concurrent values in a multi-master bucket. A key's siblings are adjacent, newest first.
 * - `settings`: the database's metadata (`DatabaseSettings`) as JSON, at the start of an incremental backup object.
 */
const kinds = ['put', 'delete', 'deleteRange', 'sibling', 'settings'] as const
const hasTime = 8
const headerBytes = 25

/**
 * Values of the first byte of an incremental backup object. The byte says whether the object continues the previous
 * incremental backup, or begins a new gapless series.
 */
export const pieceStart = { followsAnother: 0, beginsChain: 1 } as const

/** The key of the settings that were read after the changes of their piece. The other settings have an empty key. */
export const laterSettingsKey = 'later'

export interface BackupRecord {
  readonly kind: (typeof kinds)[number]
  /** The key as stored, including its database prefix. In a `deleteRange` record, the inclusive start of the range. */
  readonly key: Uint8Array
  /** The value. In a `deleteRange` record, the exclusive end of the range, or empty if the range is unbounded. */
  readonly value: Uint8Array
  readonly tag: number
  readonly expiresAt: number
  /** The record's version if that is a hybrid timestamp, otherwise its write time in milliseconds. */
  readonly stamp: number
  /** Hybrid timestamp of the commit, if the record is a change in an incremental backup. Otherwise 0. */
  readonly time: number
}

export const recordOf = (entry: Entry, kind: 'put' | 'sibling' = 'put'): BackupRecord => ({
  kind,
  key: entry.key,
  value: entry.value,
  tag: entry.tag,
  expiresAt: entry.expiresAt,
  stamp: kind === 'sibling' || entry.version < versionMin ? entry.writtenAt : entry.version,
  time: 0,
})

/**
 * Returns the record of a multi-master key's whole state at `time`: a put whose value is the encoded list of its
 * siblings, or a deletion if it has none.
 */
export const stateRecord = (key: Uint8Array, siblings: Uint8Array, time: number): BackupRecord => ({
  kind: siblings.length === 0 ? 'delete' : 'put',
  key,
  value: siblings,
  tag: 0,
  expiresAt: 0,
  stamp: 0,
  time,
})

export const bytesOfRecord = ({ key, value, time }: BackupRecord): number =>
  headerBytes + (time === 0 ? 0 : 8) + key.length + value.length

/** Encodes records as a list in the backup record format. Concatenating two lists gives a valid list. */
export function encodeRecords(records: readonly BackupRecord[]): Uint8Array {
  const bytes = Buffer.allocUnsafe(records.reduce((sum, record) => sum + bytesOfRecord(record), 0))
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  let at = 0
  for (const { kind, key, value, tag, expiresAt, stamp, time } of records) {
    bytes[at] = kinds.indexOf(kind) | (time === 0 ? 0 : hasTime) | (tag << 4)
    view.setUint32(at + 1, key.length, true)
    view.setUint32(at + 5, value.length, true)
    view.setFloat64(at + 9, expiresAt, true)
    view.setFloat64(at + 17, stamp, true)
    at += headerBytes
    if (time !== 0) view.setFloat64(at, time, true)
    at = copyBytes(key, 0, key.length, bytes, time === 0 ? at : at + 8)
    at = copyBytes(value, 0, value.length, bytes, at)
  }
  return bytes
}

/** A record given by offsets into `bytes`, with its value directly after its key. */
interface PlacedRecord extends Pick<BackupRecord, 'tag' | 'expiresAt'> {
  readonly bytes: Uint8Array
  readonly keyStart: number
  readonly keyEnd: number
  readonly valueEnd: number
}

/** Returns the number of bytes that `writePut` writes for a record. */
export const bytesOfPut = ({ keyStart, valueEnd }: PlacedRecord): number => headerBytes + valueEnd - keyStart

/**
 * Encodes a put into `list` at offset `at` without allocating, and returns its end offset. `view` must be a view of
 * `list`.
 */
export function writePut(record: PlacedRecord, stamp: number, list: Uint8Array, view: DataView, at: number): number {
  const { bytes, keyStart, keyEnd, valueEnd } = record
  list[at] = record.tag << 4
  view.setUint32(at + 1, keyEnd - keyStart, true)
  view.setUint32(at + 5, valueEnd - keyEnd, true)
  view.setFloat64(at + 9, record.expiresAt, true)
  view.setFloat64(at + 17, stamp, true)
  return copyBytes(bytes, keyStart, valueEnd, list, at + headerBytes)
}

/** Iterates over an encoded list of records without allocating. The current value lies between `keyEnd` and `end`. */
export class RecordCursor {
  readonly bytes: Uint8Array
  kind: BackupRecord['kind'] = 'put'
  start = 0
  keyStart = 0
  keyEnd = 0
  end = 0
  readonly #view: DataView

  constructor(list: Uint8Array) {
    // Use a plain `Uint8Array`, because creating subarrays of a `Buffer` is slower.
    this.bytes = new Uint8Array(list.buffer, list.byteOffset, list.length)
    this.#view = viewOf(list)
  }

  next(): boolean {
    if (this.end >= this.bytes.length) return false
    this.moveTo(this.end)
    return true
  }

  /** Moves to the record at offset `at`. Throws a `RangeError` if no record begins there. */
  moveTo(at: number): void {
    const flags = this.bytes[at]!
    const kind = kinds[flags & 7]
    this.start = at
    this.keyStart = at + headerBytes + (flags & hasTime)
    this.keyEnd = this.keyStart + this.#view.getUint32(at + 1, true)
    this.end = this.keyEnd + this.#view.getUint32(at + 5, true)
    if (this.end > this.bytes.length || kind === undefined)
      throw new RangeError(`the backup object is malformed: no record begins at byte ${at}`)
    this.kind = kind
  }

  get key(): Uint8Array {
    return this.bytes.subarray(this.keyStart, this.keyEnd)
  }

  get tag(): number {
    return this.bytes[this.start]! >> 4
  }

  get expiresAt(): number {
    return this.#view.getFloat64(this.start + 9, true)
  }

  get stamp(): number {
    return this.#view.getFloat64(this.start + 17, true)
  }

  get time(): number {
    return this.bytes[this.start]! & hasTime ? this.#view.getFloat64(this.start + headerBytes, true) : 0
  }

  /**
   * Whether the current record counts in the reported record totals. The B-tree pages that store a Redis collection,
   * for example, do not.
   */
  get isCounted(): boolean {
    return tagIs.counted(this.tag) || recordIs('counted', this)
  }

  compareKey(key: Uint8Array): number {
    return compareSlices(this.bytes, this.keyStart, this.keyEnd, key, 0, key.length)
  }

  hasPrefix(prefix: Uint8Array): boolean {
    const end = Math.min(this.keyEnd, this.keyStart + prefix.length)
    return compareSlices(this.bytes, this.keyStart, end, prefix, 0, prefix.length) === 0
  }
}

/** Decodes a list of records. Keys and values are views of `list`. Throws a `RangeError` if the list is malformed. */
export function* decodeRecords(list: Uint8Array): Generator<BackupRecord, undefined> {
  for (const cursor = new RecordCursor(list); cursor.next();) {
    const { kind, key, bytes, keyEnd, end, tag, expiresAt, stamp, time } = cursor
    yield { kind, key, value: bytes.subarray(keyEnd, end), tag, expiresAt, stamp, time }
  }
}

/** Returns the JSON of the settings with this key at the start of a list, if it has them. */
export function settingsTextIn(list: Uint8Array, key = ''): string | undefined {
  for (const record of decodeRecords(list)) {
    if (record.kind !== 'settings') break
    if (Buffer.from(key).equals(record.key)) return Buffer.from(record.value).toString()
  }
  return undefined
}

/** Whether a list has a collection with redo records, which release 0.6.0 cannot read. */
export function listsRedoRecords(list: Uint8Array): boolean {
  for (const cursor = new RecordCursor(list); cursor.next();)
    if (cursor.kind === 'put' && hasRedoRecords(cursor.tag, list, cursor.keyEnd)) return true
  return false
}

/** Splits a list into the records that pass the test, and the others. */
export function splitRecords(
  list: Uint8Array,
  test: (record: RecordCursor) => boolean,
): [passed: Uint8Array, others: Uint8Array] {
  const [passed, others] = [Buffer.allocUnsafe(list.length), Buffer.allocUnsafe(list.length)]
  let [passedEnd, othersEnd] = [0, 0]
  for (const cursor = new RecordCursor(list); cursor.next();)
    if (test(cursor)) passedEnd = copyBytes(list, cursor.start, cursor.end, passed, passedEnd)
    else othersEnd = copyBytes(list, cursor.start, cursor.end, others, othersEnd)
  return [passed.subarray(0, passedEnd), others.subarray(0, othersEnd)]
}

/**
 * Returns the number of records in an encoded list, excluding the B-tree pages of Redis collections, and a copy of the
 * last put's key.
 */
export function tallyRecords(list: Uint8Array): { records: number; lastKey: Uint8Array | undefined } {
  const cursor = new RecordCursor(list)
  let [records, lastPut] = [0, -1]
  while (cursor.next()) {
    if (cursor.isCounted) records++
    if (cursor.kind === 'put') lastPut = cursor.start
  }
  if (lastPut < 0) return { records, lastKey: undefined }
  cursor.moveTo(lastPut)
  return { records, lastKey: cursor.key.slice() }
}
