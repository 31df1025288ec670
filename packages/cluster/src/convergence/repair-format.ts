import type { MemberNumber } from '../port/identity.js'
import type { KeyedRecord } from '../store/replica-store.js'
import { ByteReader } from '../wire/byte-reader.js'
import { type ByteWriter, written } from '../wire/byte-writer.js'
import { MalformedFrameError } from '../wire/malformed-frame-error.js'
import { messageTypeBase } from '../wire/message-type.js'

/* docs/cluster/repair-format.md: the messages with which owners compare and repair partitions. */

const base = messageTypeBase.convergence

export const repairType = {
  compare: base,
  compared: base + 1,
  list: base + 2,
  listed: base + 3,
  fetch: base + 4,
  fetched: base + 5,
  fence: base + 6,
  fenced: base + 7,
  pull: base + 8,
  pulled: base + 9,
  repaired: base + 10,
} as const

/**
 * The first fields of every message. They contain member numbers, not node ids, because messages of an earlier
 * incarnation must be ignored.
 */
export interface RepairHeader {
  readonly from: MemberNumber
  readonly to: MemberNumber
  readonly partition: number
  /** The epoch since which the sender's topology has the present owners of the partition. */
  readonly since: number
}

/** The first fields of every message of a pull, see `PullPass`. It is about the keys of buckets with `n` replicas. */
export interface PullHeader extends RepairHeader {
  readonly n: number
  /** The number of the request, which its answer repeats. */
  readonly ask: number
}

export interface Compare extends PullHeader {
  readonly level: number
  readonly indexes: readonly number[]
  /** Two halves per hash, as from `HashTree.hashesOf`. */
  readonly hashes: Uint32Array
}

export interface Compared extends PullHeader {
  readonly status: number
  readonly differing: readonly number[]
}

export interface List extends PullHeader {
  /** Leaves of the hash tree, ascending. `undefined`: all leaves, and the answer has the records too. */
  readonly leaves: readonly number[] | undefined
  readonly after: Uint8Array | undefined
  /**
   * The puller heals damaged records. If the source is damaged too, it must answer with all records that it can read.
   */
  readonly readable: boolean
}

export interface ListedKey {
  readonly key: Uint8Array
  readonly high: number
  readonly low: number
}

export interface Listed extends PullHeader {
  readonly status: number
  /** No keys follow. */
  readonly isLast: boolean
  /** The last key that was scanned. The next request continues after it. */
  readonly upTo: Uint8Array
  readonly keys: readonly ListedKey[]
  readonly records: readonly KeyedRecord[]
}

export interface Fetch extends PullHeader {
  readonly keys: readonly Uint8Array[]
}

export interface Fetched extends PullHeader {
  readonly status: number
  /** How many of the requested keys were looked up. The others did not fit into the answer. */
  readonly looked: number
  /** The records that exist for these keys. */
  readonly records: readonly KeyedRecord[]
}

/** A message of a repair round, see `RepairRound`. It is about everything stamped up to `throughMs`. */
export interface RoundMessage extends RepairHeader {
  readonly throughMs: number
  /** In answers: `ok`, or why the request was refused. */
  readonly status: number
}

const nothing = new Uint8Array(0)

function writeHeader(writer: ByteWriter, { from, to, partition, since }: RepairHeader): void {
  writer.u32(from)
  writer.u32(to)
  writer.u16(partition)
  writer.u53(since)
}

function writePullHeader(writer: ByteWriter, message: PullHeader): void {
  writeHeader(writer, message)
  writer.u8(message.n)
  writer.u32(message.ask)
}

function readHeader(reader: ByteReader): RepairHeader {
  return { from: reader.u32(), to: reader.u32(), partition: reader.u16(), since: reader.u53() }
}

function readPullHeader(reader: ByteReader): PullHeader {
  return Object.assign(readHeader(reader), { n: reader.u8(), ask: reader.u32() })
}

function readerOf(body: Uint8Array): ByteReader {
  const reader = new ByteReader()
  reader.reset(body)
  return reader
}

function writeIndexes(writer: ByteWriter, indexes: readonly number[]): void {
  writer.u16(indexes.length)
  for (const index of indexes) writer.u16(index)
}

/**
 * Reads a count, and checks that so many items of at least `bytesEach` bytes can follow, before memory is allocated.
 */
function readCount(reader: ByteReader, bytesEach: number): number {
  const count = reader.u16()
  if (count * bytesEach > reader.remaining)
    throw new MalformedFrameError(
      reader.position,
      `${count} items of at least ${bytesEach} bytes, but only ${reader.remaining} bytes left`,
    )
  return count
}

const readIndexes = (reader: ByteReader) => Array.from({ length: readCount(reader, 2) }, () => reader.u16())

function writeRecords(writer: ByteWriter, records: readonly KeyedRecord[]): void {
  writer.u16(records.length)
  for (const { key, record } of records) {
    writer.shortBytes(key)
    writer.longBytes(record)
  }
}

const readRecords = (reader: ByteReader): KeyedRecord[] =>
  Array.from({ length: readCount(reader, 6) }, () => ({ key: reader.shortBytes(), record: reader.longBytes() }))

export const encodeCompare = (message: Compare): Uint8Array =>
  written((writer) => {
    writePullHeader(writer, message)
    writer.u8(message.level)
    writeIndexes(writer, message.indexes)
    for (const half of message.hashes) writer.u32(half)
  })

export function decodeCompare(body: Uint8Array): Compare {
  const reader = readerOf(body)
  const header = readPullHeader(reader)
  const level = reader.u8()
  const indexes = readIndexes(reader)
  if (reader.remaining !== 8 * indexes.length)
    throw new MalformedFrameError(reader.position, `${indexes.length} hashes in ${reader.remaining} bytes`)
  const hashes = Uint32Array.from({ length: 2 * indexes.length }, () => reader.u32())
  return Object.assign(header, { level, indexes, hashes })
}

export const encodeCompared = (message: Compared): Uint8Array =>
  written((writer) => {
    writePullHeader(writer, message)
    writer.u8(message.status)
    writeIndexes(writer, message.differing)
  })

export function decodeCompared(body: Uint8Array): Compared {
  const reader = readerOf(body)
  const message = Object.assign(readPullHeader(reader), { status: reader.u8(), differing: readIndexes(reader) })
  reader.expectEnd()
  return message
}

const hasAfter = 1
const allLeaves = 2
const readableOnly = 4

export const encodeList = (message: List): Uint8Array =>
  written((writer) => {
    writePullHeader(writer, message)
    writer.u8(
      (message.after === undefined ? 0 : hasAfter) |
        (message.leaves === undefined ? allLeaves : 0) |
        (message.readable ? readableOnly : 0),
    )
    writer.shortBytes(message.after ?? nothing)
    writeIndexes(writer, message.leaves ?? [])
  })

export function decodeList(body: Uint8Array): List {
  const reader = readerOf(body)
  const header = readPullHeader(reader)
  const flags = reader.u8()
  const after = reader.shortBytes()
  const leaves = readIndexes(reader)
  reader.expectEnd()
  return Object.assign(header, {
    after: flags & hasAfter ? after : undefined,
    leaves: flags & allLeaves ? undefined : leaves,
    readable: (flags & readableOnly) !== 0,
  })
}

export const encodeListed = (message: Listed): Uint8Array =>
  written((writer) => {
    writePullHeader(writer, message)
    writer.u8(message.status)
    writer.u8(message.isLast ? 1 : 0)
    writer.shortBytes(message.upTo)
    writer.u16(message.keys.length)
    for (const { key, high, low } of message.keys) {
      writer.shortBytes(key)
      writer.u32(high)
      writer.u32(low)
    }
    writeRecords(writer, message.records)
  })

export function decodeListed(body: Uint8Array): Listed {
  const reader = readerOf(body)
  const header = readPullHeader(reader)
  const status = reader.u8()
  const isLast = reader.u8() === 1
  const upTo = reader.shortBytes()
  const keys = Array.from({ length: readCount(reader, 10) }, () => ({
    key: reader.shortBytes(),
    high: reader.u32(),
    low: reader.u32(),
  }))
  const records = readRecords(reader)
  reader.expectEnd()
  return Object.assign(header, { status, isLast, upTo, keys, records })
}

export const encodeFetch = (message: Fetch): Uint8Array =>
  written((writer) => {
    writePullHeader(writer, message)
    writer.u16(message.keys.length)
    for (const key of message.keys) writer.shortBytes(key)
  })

export function decodeFetch(body: Uint8Array): Fetch {
  const reader = readerOf(body)
  const header = readPullHeader(reader)
  const keys = Array.from({ length: readCount(reader, 2) }, () => reader.shortBytes())
  reader.expectEnd()
  return Object.assign(header, { keys })
}

export const encodeFetched = (message: Fetched): Uint8Array =>
  written((writer) => {
    writePullHeader(writer, message)
    writer.u8(message.status)
    writer.u16(message.looked)
    writeRecords(writer, message.records)
  })

export function decodeFetched(body: Uint8Array): Fetched {
  const reader = readerOf(body)
  const header = readPullHeader(reader)
  const message = Object.assign(header, { status: reader.u8(), looked: reader.u16(), records: readRecords(reader) })
  reader.expectEnd()
  return message
}

export const encodeRoundMessage = (message: RoundMessage): Uint8Array =>
  written((writer) => {
    writeHeader(writer, message)
    writer.u53(message.throughMs)
    writer.u8(message.status)
  })

export function decodeRoundMessage(body: Uint8Array): RoundMessage {
  const reader = readerOf(body)
  const message = Object.assign(readHeader(reader), { throughMs: reader.u53(), status: reader.u8() })
  reader.expectEnd()
  return message
}
