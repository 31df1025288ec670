import type { MemberNumber } from '../port/identity.js'
import type { ByteReader } from './byte-reader.js'
import type { ByteWriter } from './byte-writer.js'

/*
 * The messages of client requests: docs/cluster/frame-format.md. Each is a class with one reused instance per node.
 * Decoding a message allocates nothing but views of its key and record.
 *
 * The answer to a message returns `asker`, `index` and `generation` unchanged: the module of the asking node that sent
 * the message, and its request. `since` is the epoch in which the present owners of the partition, as the asking node
 * knows them, became its owners.
 */

export const asker = { get: 0, put: 1, hints: 2, convergence: 3, nobody: 255 } as const

/** The most bytes of a message without its variable-length fields. */
export const fixedBytesMax = 96

export class GetMessage {
  index = 0
  generation = 0
  since = 0
  partition = 0
  key: Uint8Array = new Uint8Array(0)

  read(reader: ByteReader): void {
    this.index = reader.u32()
    this.generation = reader.u32()
    this.since = reader.u32()
    this.partition = reader.u16()
    this.key = reader.shortBytes()
  }
}

export function writeGet(
  writer: ByteWriter,
  index: number,
  generation: number,
  since: number,
  partition: number,
  key: Uint8Array,
): void {
  writer.u32(index)
  writer.u32(generation)
  writer.u32(since)
  writer.u16(partition)
  writer.shortBytes(key)
}

export class GetReplyMessage {
  index = 0
  generation = 0
  status = 0
  /**
   * Every owner has had all writes stamped up to this time. Of these, the receiver of the request lacks only what was
   * deleted or expired, and then collected.
   */
  repairedMs = 0
  /** Empty unless `status` is ok. */
  record: Uint8Array = new Uint8Array(0)

  read(reader: ByteReader): void {
    this.index = reader.u32()
    this.generation = reader.u32()
    this.status = reader.u8()
    this.repairedMs = reader.u53()
    this.record = reader.longBytes()
  }
}

const none = new Uint8Array(0)

export function writeGetReply(
  writer: ByteWriter,
  index: number,
  generation: number,
  status: number,
  repairedMs: number,
  record: Uint8Array = none,
): void {
  writer.u32(index)
  writer.u32(generation)
  writer.u8(status)
  writer.u53(repairedMs)
  writer.longBytes(record)
}

export class ReplicateMessage {
  asker = 0
  index = 0
  generation = 0
  since = 0
  partition = 0
  /** The owner for which the receiver shall keep the record as a hint. 0: the receiver itself is the owner. */
  hintFor: MemberNumber = 0
  /** The record was merged from all other owners. It may therefore replace a damaged record of the receiver. */
  complete = false
  key: Uint8Array = none
  record: Uint8Array = none

  read(reader: ByteReader): void {
    this.asker = reader.u8()
    this.index = reader.u32()
    this.generation = reader.u32()
    this.since = reader.u32()
    this.partition = reader.u16()
    this.hintFor = reader.u32()
    this.complete = reader.u8() === 1
    this.key = reader.shortBytes()
    this.record = reader.longBytes()
  }
}

export function writeReplicate(
  writer: ByteWriter,
  from: number,
  index: number,
  generation: number,
  since: number,
  partition: number,
  hintFor: MemberNumber,
  complete: boolean,
  key: Uint8Array,
  record: Uint8Array,
): void {
  writer.u8(from)
  writer.u32(index)
  writer.u32(generation)
  writer.u32(since)
  writer.u16(partition)
  writer.u32(hintFor)
  writer.u8(complete ? 1 : 0)
  writer.shortBytes(key)
  writer.longBytes(record)
}

export class ReplicateReplyMessage {
  asker = 0
  index = 0
  generation = 0
  status = 0
  /** As in the request: 0, or the owner for which a hint is kept. */
  hintFor: MemberNumber = 0

  read(reader: ByteReader): void {
    this.asker = reader.u8()
    this.index = reader.u32()
    this.generation = reader.u32()
    this.status = reader.u8()
    this.hintFor = reader.u32()
  }
}

export function writeReplicateReply(
  writer: ByteWriter,
  to: number,
  index: number,
  generation: number,
  status: number,
  hintFor: MemberNumber,
): void {
  writer.u8(to)
  writer.u32(index)
  writer.u32(generation)
  writer.u8(status)
  writer.u32(hintFor)
}

export const forwardFlags = { delete: 1, context: 2, ifAbsent: 4, ifVersion: 8, sloppy: 16 } as const

export class ForwardMessage {
  index = 0
  generation = 0
  /** The number of this attempt. The answer returns it. */
  attempt = 0
  since = 0
  partition = 0
  flags = 0
  w = 0
  /** For how many more milliseconds the asking node waits. */
  budgetMs = 0
  /** When that time ends by the asking node's wall clock, in milliseconds since 1970. */
  endsAtMs = 0
  requestHigh = 0
  requestLow = 0
  expiresAt = 0
  ifVersion = 0
  key: Uint8Array = none
  context: Uint8Array = none
  value: Uint8Array = none

  read(reader: ByteReader): void {
    this.index = reader.u32()
    this.generation = reader.u32()
    this.attempt = reader.u8()
    this.since = reader.u32()
    this.partition = reader.u16()
    this.flags = reader.u8()
    this.w = reader.u8()
    this.budgetMs = reader.u32()
    this.endsAtMs = reader.u53()
    this.requestHigh = reader.u32()
    this.requestLow = reader.u32()
    this.expiresAt = reader.u53()
    this.ifVersion = reader.u53()
    this.key = reader.shortBytes()
    this.context = reader.shortBytes()
    this.value = reader.longBytes()
  }

  write(writer: ByteWriter): void {
    writer.u32(this.index)
    writer.u32(this.generation)
    writer.u8(this.attempt)
    writer.u32(this.since)
    writer.u16(this.partition)
    writer.u8(this.flags)
    writer.u8(this.w)
    writer.u32(this.budgetMs)
    writer.u53(this.endsAtMs)
    writer.u32(this.requestHigh)
    writer.u32(this.requestLow)
    writer.u53(this.expiresAt)
    writer.u53(this.ifVersion)
    writer.shortBytes(this.key)
    writer.shortBytes(this.context)
    writer.longBytes(this.value)
  }
}

export class ForwardReplyMessage {
  index = 0
  generation = 0
  attempt = 0
  status = 0
  version = 0
  timestampMs = 0
  context: Uint8Array = none
  /** The whole record if it contains other values, which the client must be told. Empty otherwise. */
  record: Uint8Array = none

  read(reader: ByteReader): void {
    this.index = reader.u32()
    this.generation = reader.u32()
    this.attempt = reader.u8()
    this.status = reader.u8()
    this.version = reader.u53()
    this.timestampMs = reader.u53()
    this.context = reader.shortBytes()
    this.record = reader.longBytes()
  }
}

export function writeForwardReply(
  writer: ByteWriter,
  index: number,
  generation: number,
  attempt: number,
  status: number,
  version = 0,
  timestampMs = 0,
  context: Uint8Array = none,
  record: Uint8Array = none,
): void {
  writer.u32(index)
  writer.u32(generation)
  writer.u8(attempt)
  writer.u8(status)
  writer.u53(version)
  writer.u53(timestampMs)
  writer.shortBytes(context)
  writer.longBytes(record)
}
