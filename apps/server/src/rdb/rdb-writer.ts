import { encodeStreamId, type StreamEntry, type StreamId, sequenceMax } from '@caskade/engine'
import { Crc64 } from './crc64.js'
import { backLengthBytes, opcode, valueType, writtenVersion } from './rdb-format.js'

/*
 * Encoders for RDB files and DUMP payloads. They use the plain encodings, which do not depend on Redis's size limits.
 * Callers build a value by concatenating the encoded parts.
 */

export const writtenTypes = {
  string: valueType.string,
  list: valueType.list,
  set: valueType.set,
  zset: valueType.zset,
  hash: valueType.hash,
  stream: valueType.stream2,
} as const

/**
 * Number of entries per stream node, the listpack in which RDB stores consecutive stream entries. Only a stream's last
 * node has fewer.
 */
export const streamNodeEntries = 100

export function encodeLength(length: number | bigint): Buffer {
  if (length < 0x40) return Buffer.of(Number(length))
  if (length < 0x4000) return Buffer.of(0x40 | (Number(length) >> 8), Number(length) & 255)
  const bytes = Buffer.alloc(length < 2 ** 32 ? 5 : 9, length < 2 ** 32 ? 0x80 : 0x81)
  if (length < 2 ** 32) bytes.writeUInt32BE(Number(length), 1)
  else bytes.writeBigUInt64BE(BigInt(length), 1)
  return bytes
}

export const encodeString = (bytes: Uint8Array): Buffer => Buffer.concat([encodeLength(bytes.length), bytes])

export function encodeScore(score: number): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeDoubleLE(score)
  return bytes
}

function encodeTime(ms: number | bigint): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigInt64LE(BigInt.asIntN(64, BigInt(ms)))
  return bytes
}

/** Encodes a listpack entry, including its trailing length. */
function encodeElement(element: Buffer | number | bigint): Buffer {
  let bytes: Buffer
  if (typeof element !== 'object')
    bytes =
      element >= 0 && element < 128 ? Buffer.of(Number(element)) : Buffer.concat([Buffer.of(0xf4), encodeTime(element)])
  else if (element.length < 64) bytes = Buffer.concat([Buffer.of(0x80 | element.length), element])
  else bytes = Buffer.concat([Buffer.of(0xf0), encodeTime(element.length).subarray(0, 4), element])
  const { length } = bytes
  const count = backLengthBytes(length)
  const back = Array.from({ length: count }, (_, i) => ((length >>> (7 * (count - 1 - i))) & 127) | (i > 0 ? 128 : 0))
  return Buffer.concat([bytes, Buffer.from(back)])
}

export function encodeStreamNode(entries: readonly StreamEntry[]): Buffer {
  const { id: base, fields: first } = entries[0]!
  const names = first.filter((_, i) => i % 2 === 0)
  const elements = [
    ...[entries.length, 0, names.length, ...names, 0],
    ...entries.flatMap(({ id, fields }) => [
      0,
      (id >> 64n) - (base >> 64n),
      (id & sequenceMax) - (base & sequenceMax),
      fields.length / 2,
      ...fields,
      fields.length + 4,
    ]),
  ]
  const packed = Buffer.concat([Buffer.alloc(6), ...elements.map(encodeElement), Buffer.of(255)])
  packed.writeUInt16LE(Math.min(elements.length, 0xffff), packed.writeUInt32LE(packed.length))
  return Buffer.concat([encodeString(encodeStreamId(base)), encodeString(packed)])
}

const encodeId = (id: StreamId) => [encodeLength(id >> 64n), encodeLength(id & sequenceMax)]

/**
 * Encodes the metadata that follows a stream's entries. `ids` holds the last id, the first id and the highest deleted
 * id.
 */
export const encodeStreamMetadata = (size: number, ids: readonly StreamId[], added: number, groups: number): Buffer =>
  Buffer.concat([encodeLength(size), ...ids.flatMap(encodeId), encodeLength(added), encodeLength(groups)])

/** Encodes a consumer group's header. The caller appends the pending entries, the consumer count and the consumers. */
export const encodeGroup = (name: Buffer, lastId: StreamId, read: number | undefined, pending: number): Buffer =>
  Buffer.concat([encodeString(name), ...encodeId(lastId), encodeLength(read ?? sequenceMax), encodeLength(pending)])

export const encodePending = (id: StreamId, deliveredMs: number, deliveries: number): Buffer =>
  Buffer.concat([encodeStreamId(id), encodeTime(Math.floor(deliveredMs)), encodeLength(deliveries)])

/** Encodes a consumer's header. The caller appends the ids of the consumer's pending entries. */
export const encodeConsumer = (name: Buffer, seenMs: number, pending: number): Buffer =>
  Buffer.concat([encodeString(name), encodeTime(Math.floor(seenMs)), encodeLength(pending)])

/** Encodes a DUMP payload: the type, the value, the RDB version and the checksum. */
export function encodeDump(type: keyof typeof writtenTypes, value: readonly Uint8Array[]): Buffer {
  const bytes = Buffer.concat([Buffer.of(writtenTypes[type]), ...value, Buffer.of(writtenVersion, 0)])
  return Buffer.concat([bytes, new Crc64().update(bytes).bytes])
}

// Framing of an RDB file: its header, end marker, database selectors and keys

export const fileStart: Buffer = Buffer.from(`REDIS${`${writtenVersion}`.padStart(4, '0')}`)
/** The end marker. The caller appends the checksum of all bytes, including the marker. */
export const fileEnd: Buffer = Buffer.of(opcode.end)

export const encodeDatabase = (database: number): Buffer => Buffer.of(opcode.database, database)

/** Encodes the expiry, type and key that precede a value in a file. A negative `expiresAt` means no expiry. */
export const encodeKey = (key: Uint8Array, type: number, expiresAt: number): Buffer =>
  Buffer.concat([
    ...(expiresAt < 0 ? [] : [Buffer.of(opcode.expiryMs), encodeTime(expiresAt)]),
    Buffer.of(type),
    encodeString(key),
  ])
