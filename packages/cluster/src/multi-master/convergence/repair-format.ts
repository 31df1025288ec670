import type { KeyedRecord } from '../../store/replica-store.js'
import { ByteReader } from '../../wire/byte-reader.js'
import { type ByteWriter, written } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { isTreeNode } from './hash-tree.js'

/*
 * The anti-entropy messages with which replicas compare and repair partitions:
 * docs/internals/cluster/multi-master-formats.md#repair-format.
 */

/**
 * An anti-entropy query. With `hashes`, it asks which of the given hash tree nodes differ. Without, it requests a
 * bucket's records below those nodes.
 */
export interface PullQuery {
  readonly level: number
  /** Indexes of tree nodes within `level`, in ascending order. */
  readonly indexes: readonly number[]
  /** The sender's hashes of the nodes, as returned by `HashTree.hashesOf`. */
  readonly hashes: readonly number[]
  readonly bucket: number
  /** Pagination cursor: only records with greater keys are returned. */
  readonly after: Uint8Array
}

/** A `PullQuery` for one partition, covering the buckets with replication factor `n`. */
export interface PullRequest extends PullQuery {
  /** Identifies the request, and is echoed in the response. */
  readonly requestId: number
  readonly partition: number
  /** Topology epoch of the last change to the partition's replica set, as known to the sender. */
  readonly replicaEpoch: number
  readonly n: number
}

export interface PullResponse {
  readonly requestId: number
  readonly status: number
  readonly differing: readonly number[]
  readonly records: readonly KeyedRecord[]
  /** Whether further records did not fit into this response. */
  readonly hasMore: boolean
  /** The indexes of the records that the history may lack. Absent unless the sender marks its changes. */
  readonly unpublished?: readonly number[] | undefined
}

/**
 * The anti-entropy progress that each member periodically sends to all others, from which they derive which tombstones
 * can be purged. See `RepairRounds`.
 */
export interface RepairReport {
  readonly epoch: number
  readonly wallMs: number
  readonly fencedMs: number
  /**
   * Partitions for which the receiver must not conclude from this report that it has every write (advance its
   * `pulledMs`). A partition is listed if the sender:
   * - holds hints for it,
   * - may hold its records without being a replica, or
   * - is recovering it from corruption.
   */
  readonly blocked: ReadonlySet<number>
  /** For each partition, the timestamp up to which the sender has fetched every write. */
  readonly pulledMs: ReadonlyMap<number, number>
}

export const encodePullRequest = (message: PullRequest): Uint8Array =>
  written((writer) => {
    writer.u32(message.requestId)
    writer.u16(message.partition)
    writer.u53(message.replicaEpoch)
    writer.u8(message.n)
    writer.u8(message.level)
    writeList(writer, message.indexes, (index) => writer.u16(index))
    writeList(writer, message.hashes, (half) => writer.u32(half))
    writer.u16(message.bucket)
    writer.shortBytes(message.after)
  })

export function decodePullRequest(body: Uint8Array): PullRequest {
  const message = decodeExactly(body, (reader) => ({
    requestId: reader.u32(),
    partition: reader.u16(),
    replicaEpoch: reader.u53(),
    n: reader.u8(),
    level: reader.u8(),
    indexes: readList(reader, () => reader.u16()),
    hashes: readList(reader, () => reader.u32()),
    bucket: reader.u16(),
    after: reader.shortBytes(),
  }))
  if (!message.indexes.every((index) => isTreeNode(message.level, index)))
    throw new MalformedFrameError(
      0,
      `a repair message refers to positions that do not exist on level ${message.level} of a Merkle tree`,
    )
  return message
}

export const encodePullResponse = (message: PullResponse): Uint8Array =>
  written((writer) => {
    writer.u32(message.requestId)
    writer.u8(message.status)
    writeList(writer, message.differing, (index) => writer.u16(index))
    writeList(writer, message.records, ({ key, record }) => {
      writer.shortBytes(key)
      writer.longBytes(record)
    })
    writer.u8(message.hasMore ? 1 : 0)
    if (message.unpublished !== undefined) writeList(writer, message.unpublished, (index) => writer.u16(index))
  })

export const decodePullResponse = (body: Uint8Array): PullResponse =>
  decodeExactly(body, (reader) => ({
    requestId: reader.u32(),
    status: reader.u8(),
    differing: readList(reader, () => reader.u16()),
    records: readList(reader, () => ({ key: reader.shortBytes(), record: reader.longBytes() })),
    hasMore: reader.u8() === 1,
    ...(reader.remaining > 0 && { unpublished: readList(reader, () => reader.u16()) }),
  }))

export const encodeRepairReport = (report: RepairReport): Uint8Array =>
  written((writer) => {
    writer.u53(report.epoch)
    writer.u53(report.wallMs)
    writer.u53(report.fencedMs)
    writeList(writer, [...report.blocked], (partition) => writer.u16(partition))
    writeList(writer, [...report.pulledMs], ([partition, ms]) => {
      writer.u16(partition)
      writer.u53(ms)
    })
  })

export const decodeRepairReport = (body: Uint8Array): RepairReport =>
  decodeExactly(body, (reader) => ({
    epoch: reader.u53(),
    wallMs: reader.u53(),
    fencedMs: reader.u53(),
    blocked: new Set(readList(reader, () => reader.u16())),
    pulledMs: new Map(readList(reader, () => [reader.u16(), reader.u53()] as const)),
  }))

function writeList<T>(writer: ByteWriter, items: readonly T[], write: (item: T) => void): void {
  writer.u16(items.length)
  for (const item of items) write(item)
}

function readList<T>(reader: ByteReader, read: () => T): T[] {
  const items: T[] = []
  for (let left = reader.u16(); left > 0; left--) items.push(read())
  return items
}

function decodeExactly<T>(body: Uint8Array, read: (reader: ByteReader) => T): T {
  const reader = new ByteReader()
  reader.reset(body)
  const message = read(reader)
  reader.expectEnd()
  return message
}
