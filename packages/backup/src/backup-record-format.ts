import { Buffer } from 'node:buffer'
import { copyBytes, type Entry, versionMin } from '@caskade/engine'

/*
 * docs/operations/backup-formats.md#backup-record-format
 *
 *   kind and tag u8 | key length u32 | value length u32 | expires at f64 | stamp f64 | [time f64] | key | value
 */

/**
 * `sibling`: one value of a key in a multi-master bucket. The values of a key follow each other, the latest first.
 * `settings`: JSON with the catalog and the buckets, at the start of a piece.
 */
const kinds = ['put', 'delete', 'deleteRange', 'sibling', 'settings'] as const
const hasTime = 8
const headerBytes = 25

export interface BackupRecord {
  readonly kind: (typeof kinds)[number]
  /** As stored, with the prefix of its database. Of a range: its first key. */
  readonly key: Uint8Array
  /** Of a range: the key after it, or empty if it has no end. */
  readonly value: Uint8Array
  readonly tag: number
  readonly expiresAt: number
  /** Its version if that is a hybrid time, else when it was written. */
  readonly stamp: number
  /** Of a change: the hybrid time of its commit. Otherwise 0. */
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

export const bytesOfRecord = ({ key, value, time }: BackupRecord): number =>
  headerBytes + (time === 0 ? 0 : 8) + key.length + value.length

/** Lists of records can be joined. */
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

/** Keys and values are parts of `list`. Throws a `RangeError` if it is no list of records. */
export function* decodeRecords(list: Uint8Array): Generator<BackupRecord, undefined> {
  const { buffer, byteOffset, length } = list
  const view = new DataView(buffer, byteOffset, length)
  for (let at = 0; at < length; ) {
    const flags = list[at]!
    const keyStart = at + headerBytes + (flags & hasTime)
    const valueStart = keyStart + view.getUint32(at + 1, true)
    const end = valueStart + view.getUint32(at + 5, true)
    const kind = kinds[flags & 7]
    if (end > length || kind === undefined) throw new RangeError(`there is no record at byte ${at}`)
    yield {
      kind,
      key: new Uint8Array(buffer, byteOffset + keyStart, valueStart - keyStart),
      value: new Uint8Array(buffer, byteOffset + valueStart, end - valueStart),
      tag: flags >> 4,
      expiresAt: view.getFloat64(at + 9, true),
      stamp: view.getFloat64(at + 17, true),
      time: flags & hasTime ? view.getFloat64(at + headerBytes, true) : 0,
    }
    at = end
  }
}
