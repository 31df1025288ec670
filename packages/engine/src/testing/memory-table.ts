import { compareBytes } from '../bytes/bytes.js'
import { stampOf } from '../bytes/hybrid-time.js'
import { hashKey } from '../bytes/key-hash.js'
import { kindPut, type RecordFields } from '../log/record.js'
import type { RecordCursor } from '../lsm/record-cursor.js'
import { BlockCache } from '../lsm/table/block-cache.js'
import type { AccessPattern } from '../lsm/table/table-blocks.js'
import { TableBuilder } from '../lsm/table/table-builder.js'
import type { TableOptions } from '../lsm/table/table-format.js'
import { TableReader } from '../lsm/table/table-reader.js'
import type { TableSummary } from '../manifest/manifest-state.js'
import { MemoryAppendFile, MemoryReadFile } from './memory-file.js'

/** A record for tests, which owns its bytes. */
export interface ModelRecord {
  key: Uint8Array
  value: Uint8Array
  sequence: number
  kind: number
  expiresAt: number
  tag: number
  stamp: number
}

export const defaultOptions: TableOptions = { blockBytes: 4096, bloomBitsPerKey: 10, compression: 'lz4' }
export const fileNumber = 7

export function bytes(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text))
}

export function put(key: string | Uint8Array, value: string | Uint8Array = '', sequence = 1): ModelRecord {
  return {
    key: typeof key === 'string' ? bytes(key) : key,
    value: typeof value === 'string' ? bytes(value) : value,
    sequence,
    kind: kindPut,
    expiresAt: 0,
    tag: 0,
    stamp: 0,
  }
}

/** Returns the records in table order: ascending by key, then descending by sequence. */
export function sorted(records: readonly ModelRecord[]): ModelRecord[] {
  return records.toSorted((a, b) => compareBytes(a.key, b.key) || b.sequence - a.sequence)
}

export function asRecordFields(record: ModelRecord): RecordFields {
  // Put the key and value at unaligned offsets in one buffer, as in a log segment.
  const source = Buffer.concat([bytes('<'), record.key, bytes('|'), record.value, bytes('>')])
  const keyEnd = 1 + record.key.length
  return {
    keyBytes: source,
    keyStart: 1,
    keyEnd,
    valueBytes: source,
    valueStart: keyEnd + 1,
    valueEnd: keyEnd + 1 + record.value.length,
    sequence: record.sequence,
    kind: record.kind,
    expiresAt: record.expiresAt,
    tag: record.tag,
    stamp: record.stamp,
  }
}

export function hashOf(key: Uint8Array): number {
  return hashKey(key, 0, key.length)
}

export function owned(fields: RecordFields): ModelRecord {
  return {
    key: new Uint8Array(fields.keyBytes.subarray(fields.keyStart, fields.keyEnd)),
    value: new Uint8Array(fields.valueBytes.subarray(fields.valueStart, fields.valueEnd)),
    sequence: fields.sequence,
    kind: fields.kind,
    expiresAt: fields.expiresAt,
    tag: fields.tag,
    stamp: fields.stamp,
  }
}

/** Returns a copy of the record at the cursor. */
export function ownedAt(cursor: RecordCursor): ModelRecord {
  const entry = cursor.copyEntry(false)
  const { key, value, sequence, expiresAt, tag } = entry
  return {
    key: new Uint8Array(key),
    value: new Uint8Array(value),
    sequence,
    kind: cursor.kind,
    expiresAt,
    tag,
    stamp: stampOf(entry),
  }
}

export function buildTable(
  records: readonly ModelRecord[],
  options: Partial<TableOptions> = {},
  number = fileNumber,
): { bytes: Uint8Array; summary: TableSummary; estimatedBytes: number } {
  const file = new MemoryAppendFile('000007.sst')
  const builder = new TableBuilder(file, { ...defaultOptions, ...options }, number)
  for (const record of records) builder.add(asRecordFields(record), hashOf(record.key))
  const { estimatedBytes } = builder
  return { summary: builder.finish(), bytes: file.bytes(), estimatedBytes }
}

export function openTable(
  table: Uint8Array,
  mapped: boolean,
  cache: BlockCache = new BlockCache(64 * 1024),
  number = fileNumber,
): TableReader {
  return TableReader.open(new MemoryReadFile('000007.sst', table, mapped), number, cache)
}

/** Looks up a key in the table, and returns a copy of the record, or `undefined` if there is none. */
export function find(reader: TableReader, key: Uint8Array, sequenceMax = 2 ** 48 - 1): ModelRecord | undefined {
  const target = asRecordFields(put(''))
  // Embed the key in a larger buffer, to catch a lookup that ignores the key's bounds.
  const source = Buffer.concat([bytes('??'), key, bytes('??')])
  const found = reader.find(hashOf(key), source, 2, 2 + key.length, sequenceMax, target)
  return found ? owned(target) : undefined
}

export function scan(reader: TableReader, pattern?: AccessPattern): ModelRecord[] {
  const records: ModelRecord[] = []
  const cursor = reader.cursor(pattern)
  for (cursor.first(); cursor.valid; cursor.next()) records.push(ownedAt(cursor))
  return records
}

/** Compares two records like `toEqual`, but fast enough for a hundred thousand records. */
export function sameRecord(a: ModelRecord | undefined, b: ModelRecord | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  return (
    compareBytes(a.key, b.key) === 0 &&
    Buffer.compare(a.value, b.value) === 0 &&
    a.sequence === b.sequence &&
    a.kind === b.kind &&
    a.expiresAt === b.expiresAt &&
    a.tag === b.tag &&
    a.stamp === b.stamp
  )
}
