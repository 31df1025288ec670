import type { ConditionalMint, RestoredRecord, Stamp } from '../port/client-request.js'
import type { MemberNumber } from '../port/identity.js'
import type { ByteReader } from './byte-reader.js'
import type { ByteWriter } from './byte-writer.js'

// Encodes the messages of multi-master requests. Decoded byte fields are views into the frame. See
// docs/internals/cluster/multi-master-formats.md.

/**
 * Codes for the `requester` field of a request. Each names the component that sent the request, and that gets the
 * reply.
 */
export const requesterKind = { reads: 0, minter: 1, forwarder: 2, hints: 3, ping: 4, repair: 5 } as const

/** Maximum size of a message, excluding its key, context, value and record. */
export const fixedBytesMax = 96

/** Identifies a request at the node that sent it. The reply echoes `requester` and `id`. */
export interface RequestRef {
  readonly requester: number
  readonly id: number
}

/** The common header of `get`, `replicate` and `forward` messages. */
export interface KeyMessage extends RequestRef {
  /** The topology epoch since which the partition has had its current replicas, according to the sender. */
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

/** The optional last byte of a `get` message, which asks for short values. */
export const headOnlyByte = 1

export const readIsHeadOnly = (reader: ByteReader): boolean => reader.remaining > 0 && reader.u8() === headOnlyByte

/** Field offsets in an encoded `KeyMessage`, for reading the key without decoding the message. */
export const keyMessageLayout = { partitionAt: 9, keyLengthAt: 11, keyAt: 13 } as const

/** The part of a `replicate` message that follows the `KeyMessage`. */
export interface ReplicatedRecord {
  /** The replica for which the receiver must keep the record as a hint, or 0 if the receiver itself is the replica. */
  readonly hintFor: MemberNumber
  readonly record: Uint8Array
  /** See `ClientWrite.replacesAll`. */
  readonly replacesAll?: boolean | undefined
  /** Whether the write stores a value again, so that a replica with a write which it has not seen must refuse it. */
  readonly isRewrite?: boolean | undefined
}

/** The optional last byte of a `replicate` message. */
const replicatedKind = { replacesAll: 1, rewrite: 2 } as const

export function writeReplicatedRecord(writer: ByteWriter, replicated: ReplicatedRecord): void {
  writer.varint(replicated.hintFor)
  writer.longBytes(replicated.record)
  if (replicated.replacesAll) writer.u8(replicatedKind.replacesAll)
  else if (replicated.isRewrite) writer.u8(replicatedKind.rewrite)
}

export function readReplicatedRecord(reader: ByteReader): ReplicatedRecord {
  const hintFor = reader.varint()
  const record = reader.longBytes()
  const kind = reader.remaining > 0 ? reader.u8() : 0
  return {
    hintFor,
    record,
    replacesAll: kind === replicatedKind.replacesAll,
    isRewrite: kind === replicatedKind.rewrite,
  }
}

/** A validated client write. It is also the last part of a `forward` message. */
export interface ClientWrite {
  /** The client's deadline, on the wall clock of the node that received the request. */
  readonly endsAtMs: number
  /** The write quorum, or 0 for the bucket's default. */
  readonly w: number
  /** Whether the quorum is sloppy: hints stored on fallback nodes count as acknowledgements. */
  readonly sloppy: boolean
  readonly tombstone: boolean
  readonly expiresAt: number
  readonly requestHigh: number
  readonly requestLow: number
  /** The version that the key must have, or -1 for an unconditional write. */
  readonly ifVersion: number
  readonly context: Uint8Array | undefined
  readonly value: Uint8Array
  /** The siblings of a restored or imported record, which are written instead of `value`. */
  readonly restoredRecord?: RestoredRecord | undefined
  readonly conditional?: ConditionalMint | undefined
  readonly stamp?: Stamp | undefined
  /** Only the minter sets it. See `Sibling.isEventual`. */
  readonly isEventual?: true | undefined
  /** Whether the write replaces all siblings, so that replicas must report those that the minter has not seen. */
  readonly replacesAll?: boolean | undefined
}

const writeKind = { put: 0, tombstone: 1, addingCopy: 2, replacingCopy: 3 } as const
/** Added to the kind of a write if a `ConditionalMint` follows its value. */
const conditionalFlag = 0x80
const replacesAllFlag = 0x40
/** Added if an `Origin` follows the `ConditionalMint`. */
const originFlag = 0x20
/** Added if a timestamp follows the value of a plain write. */
const stampFlag = 0x10
const kindMask = 0x0f
/** Maximum encoded size of a `ConditionalMint` without its context. */
const conditionalFixedBytesMax = 48
/** Maximum encoded size of the expiry and length of one sibling value in a `RestoredRecord`. */
const copiedFixedBytesMax = 12

/**
 * Returns an upper bound on the encoded size of a write's variable-length fields: its context, value and siblings.
 * `fixedBytesMax` covers the other fields.
 */
export const variableBytesOf = ({ context, value, restoredRecord, conditional }: ClientWrite): number =>
  (context?.length ?? 0) +
  value.length +
  (conditional === undefined ? 0 : conditionalFixedBytesMax + (conditional.seen?.length ?? 0)) +
  (restoredRecord?.values.reduce((sum, each) => sum + copiedFixedBytesMax + each.value.length, 0) ?? 0)

export function writeClientWrite(writer: ByteWriter, write: ClientWrite): void {
  const { restoredRecord, conditional, stamp } = write
  const flag =
    (conditional === undefined ? 0 : conditionalFlag) |
    (write.replacesAll ? replacesAllFlag : 0) |
    (conditional?.origin === undefined ? 0 : originFlag) |
    (stamp === undefined ? 0 : stampFlag)
  writer.u53(write.endsAtMs)
  writer.u8(write.w)
  writer.u8(Number(write.sloppy))
  if (restoredRecord === undefined) writer.u8(flag | (write.tombstone ? writeKind.tombstone : writeKind.put))
  else writer.u8(flag | (restoredRecord.replaces ? writeKind.replacingCopy : writeKind.addingCopy))
  writer.varint(write.expiresAt)
  writer.varint(write.requestHigh)
  writer.varint(write.requestLow)
  writer.varint(write.ifVersion + 1)
  writeOptional(writer, write.context)
  writer.longBytes(write.value)
  if (conditional !== undefined) writeConditionalMint(writer, conditional)
  if (stamp !== undefined) writeStamp(writer, stamp)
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
  const flaggedKind = reader.u8()
  const kind = flaggedKind & kindMask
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
    restoredRecord: undefined,
    conditional: flaggedKind & conditionalFlag ? readConditionalMint(reader, flaggedKind) : undefined,
    stamp: flaggedKind & stampFlag ? readStamp(reader) : undefined,
    replacesAll: (flaggedKind & replacesAllFlag) !== 0,
  }
  if (kind !== writeKind.addingCopy && kind !== writeKind.replacingCopy) return write
  const values = Array.from({ length: reader.u16() + 1 }, () => ({
    expiresAt: reader.varint(),
    value: reader.longBytes(),
  }))
  return { ...write, restoredRecord: { values, replaces: kind === writeKind.replacingCopy } }
}

function writeStamp(writer: ByteWriter, { stampMs, stampLogical }: Stamp): void {
  writer.varint(stampMs)
  writer.u16(stampLogical)
}

const readStamp = (reader: ByteReader): Stamp => ({ stampMs: reader.varint(), stampLogical: reader.u16() })

function writeConditionalMint(writer: ByteWriter, conditional: ConditionalMint): void {
  const { origin } = conditional
  writeStamp(writer, conditional)
  writer.varint(conditional.repairedMs)
  writeOptional(writer, conditional.seen)
  if (origin === undefined) return
  writer.u53(origin.actor)
  writer.varint(origin.counter)
  writeStamp(writer, origin)
}

const readConditionalMint = (reader: ByteReader, flags: number): ConditionalMint => ({
  stampMs: reader.varint(),
  stampLogical: reader.u16(),
  repairedMs: reader.varint(),
  seen: readOptional(reader),
  origin: flags & originFlag ? { actor: reader.u53(), counter: reader.varint(), ...readStamp(reader) } : undefined,
})

export interface Reply extends RequestRef {
  readonly status: number
  /**
   * The repair watermark: every replica has received all writes with timestamps up to this time. Set only in a reply to
   * `get`.
   */
  readonly repairedMs: number
  /**
   * The returned record, which depends on the request:
   * - `get`: the replica's record.
   * - `forward`: the new record, after the replica has assigned the write its dot and timestamp.
   * - `replicate`: for a new write, the replica's record if it keeps a value that the write should have replaced, or
   *   has made it refuse a rewrite.
   */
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

export function writeOptional(writer: ByteWriter, bytes: Uint8Array | undefined): void {
  if (bytes === undefined) writer.u32(0)
  else writer.longBytes(bytes)
}

export function readOptional(reader: ByteReader): Uint8Array | undefined {
  const size = reader.u32()
  return size === 0 ? undefined : reader.bytes(size)
}
