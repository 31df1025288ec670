import { compareSlices } from '@caskade/engine/internal'
import { ByteWriter } from '../../wire/byte-writer.js'
import { WriteCursor } from '../journal/write-list.js'
import { hasPartition, type PageRange, type PageResponse } from './page-format.js'

export type PartitionOf = (key: Uint8Array, start: number, end: number) => number

export interface MergedRecords {
  readonly records: Uint8Array
  readonly count: number
  /** The key of the last merged record, if the record limit has cut off further records. */
  readonly cutAt: Uint8Array | undefined
}

/** Iterates over the records of a page response, skipping those of partitions that the responder does not lead. */
class ResponseCursor {
  readonly record = new WriteCursor()
  /** Offset at which the current record begins. */
  start = 0
  readonly #elsewhere: Uint8Array | undefined
  readonly #partitionOf: PartitionOf

  constructor({ records, elsewhere }: PageResponse, partitionOf: PartitionOf) {
    this.record.begin(records)
    this.#elsewhere = elsewhere.some(Boolean) ? elsewhere : undefined
    this.#partitionOf = partitionOf
  }

  next(): boolean {
    const { record } = this
    const elsewhere = this.#elsewhere
    do {
      this.start = record.valueEnd
      if (!record.next()) return false
    } while (elsewhere && hasPartition(elsewhere, this.#partitionOf(record.bytes, record.keyStart, record.keyEnd)))
    return true
  }
}

/** Merges the records of all responses in key order, up to the key `end` and the record limit. */
export function mergeResponses(
  responses: readonly PageResponse[],
  end: Uint8Array | undefined,
  { limit, reverse }: PageRange,
  partitionOf: PartitionOf,
): MergedRecords {
  const direction = reverse ? -1 : 1
  const open = responses.map((response) => new ResponseCursor(response, partitionOf)).filter((cursor) => cursor.next())
  const writer = new ByteWriter(responses.reduce((sum, { records }) => sum + records.length, 1))
  let count = 0
  let cutAt: Uint8Array | undefined
  while (open.length > 0 && cutAt === undefined) {
    let first = open[0]!
    for (let i = 1; i < open.length; i++)
      if (direction * compareKeys(open[i]!.record, first.record) < 0) first = open[i]!
    const { bytes, keyStart, keyEnd, valueEnd } = first.record
    if (end !== undefined && direction * compareSlices(bytes, keyStart, keyEnd, end, 0, end.length) > 0) break
    writer.slice(bytes, first.start, valueEnd)
    if (!first.next()) open.splice(open.indexOf(first), 1)
    if (++count === limit && (end !== undefined || open.length > 0))
      cutAt = Buffer.from(bytes.subarray(keyStart, keyEnd))
  }
  return { records: writer.copy(), count, cutAt }
}

const compareKeys = (a: WriteCursor, b: WriteCursor): number =>
  compareSlices(a.bytes, a.keyStart, a.keyEnd, b.bytes, b.keyStart, b.keyEnd)
