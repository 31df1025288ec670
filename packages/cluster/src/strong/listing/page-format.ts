import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'

/* docs/cluster/strong-formats.md#page-format */

/** Which records of a listing are wanted next. */
export interface PageRange {
  /** Keys that follow this one; empty: from the first one on. */
  readonly after: Uint8Array
  /** Only keys that start with these bytes. */
  readonly prefix: Uint8Array
  /** At most so many records. */
  readonly limit: number
  /** About so many bytes of keys and values, but at least one record. */
  readonly bytesMax: number
  readonly keysOnly: boolean
  /** Only these, at least one. Leaders get them in `PageRequest.partitions`. Absent: all. */
  readonly partitions?: ReadonlySet<number>
  /** Only keys from this one on, and before that one. */
  readonly gte?: Uint8Array | undefined
  readonly lt?: Uint8Array | undefined
  /** From the last key to the first. */
  readonly reverse?: boolean
  /** A page of the history, from leaders that know this revision of the catalog. It ends at their closed time. */
  readonly history?: number | undefined
  /** Leaders leave out the records that do not pass it. It needs protocol 8. */
  readonly filter?: PageFilter | undefined
}

export interface PageFilter {
  /** A pattern as Redis has them, for the key without its first `skippedBytes`. */
  readonly pattern: Uint8Array
  readonly skippedBytes: number
  /** One bit for each wanted tag. */
  readonly tags: number
}

/** A question to a leader of some partitions. */
export interface PageRequest {
  readonly id: number
  /** One bit for each partition: its records are wanted. */
  readonly partitions: Uint8Array
  /** So long the asker still waits. */
  readonly remainingMs: number
  readonly range: PageRange
}

export interface PageResponse {
  readonly id: number
  /** Those of the wanted partitions that this node does not lead. Some of their records may be here, and are not valid. */
  readonly elsewhere: Uint8Array
  /** Up to this key nothing is missing. `undefined`: this was the end. */
  readonly last: Uint8Array | undefined
  /** A list of writes in key order, without those that delete. */
  readonly records: Uint8Array
  readonly history?: HistoryPageInfo | undefined
}

/** What a page of the history tells besides its records. */
export interface HistoryPageInfo {
  /** By the catalog of the leader. 0: history is off, or not on yet. */
  readonly since: number
  /** No entry has a later time. */
  readonly latest: number
  /** The page ends before the closed time. */
  readonly isCut: boolean
}

const noKey = new Uint8Array()
const flag = { keysOnly: 1, reverse: 2, gte: 4, lt: 8, history: 16, filter: 32 } as const

export function writePageRequest(writer: ByteWriter, { id, partitions, remainingMs, range }: PageRequest): void {
  writer.varint(id)
  writer.shortBytes(partitions)
  writer.varint(remainingMs)
  writer.shortBytes(range.after)
  writer.shortBytes(range.prefix)
  writer.varint(range.limit)
  writer.varint(range.bytesMax)
  const { keysOnly, reverse, gte, lt, history, filter } = range
  const bounds = (gte ? flag.gte : 0) | (lt ? flag.lt : 0) | (history === undefined ? 0 : flag.history)
  writer.u8((keysOnly ? flag.keysOnly : 0) | (reverse ? flag.reverse : 0) | (filter ? flag.filter : 0) | bounds)
  if (gte !== undefined) writer.shortBytes(gte)
  if (lt !== undefined) writer.shortBytes(lt)
  if (history !== undefined) writer.varint(history)
  if (filter === undefined) return
  writer.shortBytes(filter.pattern)
  writer.varint(filter.skippedBytes)
  writer.varint(filter.tags)
}

export function readPageRequest(reader: ByteReader): PageRequest {
  const id = reader.varint()
  const partitions = reader.shortBytes()
  const remainingMs = reader.varint()
  const after = reader.shortBytes()
  const prefix = reader.shortBytes()
  const limit = reader.varint()
  const bytesMax = reader.varint()
  const flags = reader.u8()
  const keysOnly = (flags & flag.keysOnly) !== 0
  const reverse = (flags & flag.reverse) !== 0
  const gte = flags & flag.gte ? reader.shortBytes() : undefined
  const lt = flags & flag.lt ? reader.shortBytes() : undefined
  const history = flags & flag.history ? { history: reader.varint() } : undefined
  const filter =
    flags & flag.filter
      ? { pattern: reader.shortBytes(), skippedBytes: reader.varint(), tags: reader.varint() }
      : undefined
  return {
    id,
    partitions,
    remainingMs,
    range: { after, prefix, limit, bytesMax, keysOnly, reverse, gte, lt, ...history, ...(filter && { filter }) },
  }
}

export function writePageResponse(writer: ByteWriter, { id, elsewhere, last, records, history }: PageResponse): void {
  writer.varint(id)
  writer.shortBytes(elsewhere)
  writer.shortBytes(last ?? noKey)
  writer.longBytes(records)
  if (history === undefined) return
  writer.varint(history.since)
  writer.varint(history.latest)
  writer.u8(Number(history.isCut))
}

export function readPageResponse(reader: ByteReader): PageResponse {
  const id = reader.varint()
  const elsewhere = reader.shortBytes()
  const last = reader.shortBytes()
  const response = { id, elsewhere, last: last.length === 0 ? undefined : last, records: reader.longBytes() }
  if (reader.remaining === 0) return response
  return { ...response, history: { since: reader.varint(), latest: reader.varint(), isCut: reader.u8() === 1 } }
}

// Partitions as bits

export const noPartitions = (count: number): Uint8Array => new Uint8Array(Math.ceil(count / 8))

export const hasPartition = (bits: Uint8Array, partition: number): boolean =>
  (bits[partition >> 3]! & (1 << (partition & 7))) !== 0

export function addPartition(bits: Uint8Array, partition: number): void {
  bits[partition >> 3]! |= 1 << (partition & 7)
}

export function removePartition(bits: Uint8Array, partition: number): void {
  bits[partition >> 3]! &= ~(1 << (partition & 7))
}
