import type { RestoredRecord } from '../port/client-request.js'
import type { MemberNumber } from '../port/identity.js'
import type { ByteReader } from './byte-reader.js'
import type { ByteWriter } from './byte-writer.js'

// The messages of multi-master requests: docs/cluster/multi-master-formats.md. Decoded bytes are views into the frame.

/** The state machines that send requests to other nodes. */
export const requesterKind = { reads: 0, minter: 1, forwarder: 2, hints: 3, ping: 4, repair: 5 } as const

/** The most bytes of a message without its key, context, value and record. */
export const fixedBytesMax = 96

/** Identifies a request at the node that has sent it. The reply returns both numbers. */
export interface RequestRef {
  readonly requester: number
  readonly id: number
}

/** The beginning of `replicate` and `forward`, and all of `get`. */
export interface KeyMessage extends RequestRef {
  /** The epoch since which the partition has its present owners, as the sender knows them. */
  readonly replicaEpoch: number
  readonly partition: number
  readonly key: Uint8Array
}

export function writeKeyMessage(writer: ByteWriter, message: KeyMessage): void {
  writer.u8(message.requester)
  writer.u32(message.id)
  writer.u32(message.replicaEpoch)
  writer.u16(message.partition)
  writer.shortBytes(message.key)
}

export const readKeyMessage = (reader: ByteReader): KeyMessage => ({
  requester: reader.u8(),
  id: reader.u32(),
  replicaEpoch: reader.u32(),
  partition: reader.u16(),
  key: reader.shortBytes(),
})

/** Offsets in a `KeyMessage`, for a reader that wants only its key. */
export const keyMessageLayout = { partitionAt: 9, keyLengthAt: 11, keyAt: 13 } as const

/** The rest of `replicate`. */
export interface ReplicatedRecord {
  /** The owner for which the receiver shall keep the record as a hint. 0: the receiver itself is the owner. */
  readonly hintFor: MemberNumber
  readonly record: Uint8Array
}

export function writeReplicatedRecord(writer: ByteWriter, replicated: ReplicatedRecord): void {
  writer.varint(replicated.hintFor)
  writer.longBytes(replicated.record)
}

export const readReplicatedRecord = (reader: ByteReader): ReplicatedRecord => ({
  hintFor: reader.varint(),
  record: reader.longBytes(),
})

/** A client's write that has been checked. It is the rest of `forward`. */
export interface ClientWrite {
  /** When the client stops waiting, by the wall clock of the node that it has asked. */
  readonly endsAtMs: number
  /** 0: the w of the bucket. */
  readonly w: number
  /** Hints on fallbacks count as acknowledgements. */
  readonly sloppy: boolean
  readonly tombstone: boolean
  readonly expiresAt: number
  readonly requestHigh: number
  readonly requestLow: number
  /** The version that the key must have. -1: any. */
  readonly ifVersion: number
  readonly context: Uint8Array | undefined
  readonly value: Uint8Array
  /** Written instead of `value`. */
  readonly restoredRecord?: RestoredRecord | undefined
}

const writeKind = { put: 0, tombstone: 1, addingCopy: 2, replacingCopy: 3 } as const
/** The expiry and length of a copied value. */
const copiedFixedBytesMax = 12

/** The most bytes of a write beyond `fixedBytesMax`. */
export const variableBytesOf = ({ context, value, restoredRecord }: ClientWrite): number =>
  (context?.length ?? 0) +
  value.length +
  (restoredRecord?.values.reduce((sum, each) => sum + copiedFixedBytesMax + each.value.length, 0) ?? 0)

export function writeClientWrite(writer: ByteWriter, write: ClientWrite): void {
  const { restoredRecord } = write
  writer.u53(write.endsAtMs)
  writer.u8(write.w)
  writer.u8(Number(write.sloppy))
  if (restoredRecord === undefined) writer.u8(write.tombstone ? writeKind.tombstone : writeKind.put)
  else writer.u8(restoredRecord.replaces ? writeKind.replacingCopy : writeKind.addingCopy)
  writer.varint(write.expiresAt)
  writer.varint(write.requestHigh)
  writer.varint(write.requestLow)
  writer.varint(write.ifVersion + 1)
  writeOptional(writer, write.context)
  writer.longBytes(write.value)
  if (restoredRecord === undefined) return
  writer.u16(restoredRecord.values.length - 1)
  for (const { expiresAt, value } of restoredRecord.values) {
    writer.varint(expiresAt)
    writer.longBytes(value)
  }
}

export function readClientWrite(reader: ByteReader): ClientWrite {
  const endsAtMs = reader.u53()
  const w = reader.u8()
  const sloppy = reader.u8() === 1
  const kind = reader.u8()
  const write = {
    endsAtMs,
    w,
    sloppy,
    tombstone: kind === writeKind.tombstone,
    expiresAt: reader.varint(),
    requestHigh: reader.varint(),
    requestLow: reader.varint(),
    ifVersion: reader.varint() - 1,
    context: readOptional(reader),
    value: reader.longBytes(),
  }
  if (kind !== writeKind.addingCopy && kind !== writeKind.replacingCopy) return write
  const values = Array.from({ length: reader.u16() + 1 }, () => ({
    expiresAt: reader.varint(),
    value: reader.longBytes(),
  }))
  return { ...write, restoredRecord: { values, replaces: kind === writeKind.replacingCopy } }
}

export interface Reply extends RequestRef {
  readonly status: number
  /** Only to `get`: every owner has had all writes stamped up to this time. */
  readonly repairedMs: number
  /** To `get`: the owner's record. To `forward`: the minted one. To `replicate`: one with a later stamp, which stays. */
  readonly record: Uint8Array | undefined
}

export function writeReply(writer: ByteWriter, reply: Reply): void {
  writer.u8(reply.requester)
  writer.u32(reply.id)
  writer.u8(reply.status)
  writer.varint(reply.repairedMs)
  writeOptional(writer, reply.record)
}

export const readReply = (reader: ByteReader): Reply => ({
  requester: reader.u8(),
  id: reader.u32(),
  status: reader.u8(),
  repairedMs: reader.varint(),
  record: readOptional(reader),
})

function writeOptional(writer: ByteWriter, bytes: Uint8Array | undefined): void {
  if (bytes === undefined) writer.u32(0)
  else writer.longBytes(bytes)
}

function readOptional(reader: ByteReader): Uint8Array | undefined {
  const size = reader.u32()
  return size === 0 ? undefined : reader.bytes(size)
}
