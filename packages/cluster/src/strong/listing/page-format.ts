import type { ByteReader } from '../../wire/byte-reader.js'
import type { ByteWriter } from '../../wire/byte-writer.js'

/*
 * Encodes the requests and responses for pages of results of a range scan. See
 * docs/internals/cluster/strong-formats.md#page-format.
 */

/** Selects the records of the next page of results of a cluster-wide range scan. */
export interface PageRange {
  /** The page starts after this key, or at the first key if this is empty. */
  readonly after: Uint8Array
  /** Only keys that start with these bytes are listed. */
  readonly prefix: Uint8Array
  /** Maximum number of records. */
  readonly limit: number
  /** Approximate maximum size of the keys and values, in bytes. A single record may exceed it. */
  readonly bytesMax: number
  readonly keysOnly: boolean
  /**
   * The partitions to list, at least one. If absent, all partitions are listed. Leaders receive them in
   * `PageRequest.partitions`.
   */
  readonly partitions?: ReadonlySet<number>
  /** Inclusive lower bound of the keys. `lt` is the exclusive upper bound. */
  readonly gte?: Uint8Array | undefined
  readonly lt?: Uint8Array | undefined
  /** Whether to list in descending key order. */
  readonly reverse?: boolean
  /**
   * If set, the change history is read instead of the records, and this is the `Catalog` revision that the leaders must
   * have. The results end at the leaders' closed timestamp.
   */
  readonly history?: number | undefined
  /** A filter that the leaders apply to the records. */
  readonly filter?: PageFilter | undefined
}

export interface PageFilter {
  /** A Redis glob pattern, matched against the key without its first `skippedBytes` bytes. */
  readonly pattern: Uint8Array
  readonly skippedBytes: number
  /** Bitmask of the record tags to list. */
  readonly tags: number
}

/** A request to a leader for one page of range scan results from the partitions that it leads. */
export interface PageRequest {
  readonly id: number
  /** Bitmap of the partitions to list. */
  readonly partitions: Uint8Array
  /** Time left until the requester's deadline, in milliseconds. */
  readonly remainingMs: number
  readonly range: PageRange
}

export interface PageResponse {
  readonly id: number
  /**
   * Bitmap of the requested partitions that the responding node does not lead. `records` may contain records of these
   * partitions, which must be ignored.
   */
  readonly elsewhere: Uint8Array
  /** The key up to which the response is complete, or `undefined` if no more records follow. */
  readonly last: Uint8Array | undefined
  /** The records, as a write list in key order, without deletions. */
  readonly records: Uint8Array
  readonly history?: HistoryPageInfo | undefined
}

/** The metadata of one page of results from the change history. */
export interface HistoryPageInfo {
  /**
   * The hybrid time since which the change history is retained, according to the leader's catalog. 0 if the history is
   * disabled or has not started yet.
   */
  readonly since: number
  /** An upper bound on the hybrid times of all log entries written so far to the listed partitions. */
  readonly latest: number
  /** Whether a size limit cut the results off before the closed timestamp, up to which the history is final. */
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

// Bitmaps with one bit per partition

export const noPartitions = (count: number): Uint8Array => new Uint8Array(Math.ceil(count / 8))

export const hasPartition = (bits: Uint8Array, partition: number): boolean =>
  (bits[partition >> 3]! & (1 << (partition & 7))) !== 0

export function addPartition(bits: Uint8Array, partition: number): void {
  bits[partition >> 3]! |= 1 << (partition & 7)
}

export function removePartition(bits: Uint8Array, partition: number): void {
  bits[partition >> 3]! &= ~(1 << (partition & 7))
}
