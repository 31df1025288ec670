import { ByteReader } from '../../wire/byte-reader.js'
import { type ByteWriter, written } from '../../wire/byte-writer.js'
import { MalformedFrameError } from '../../wire/malformed-frame-error.js'
import { messageTypeBase } from '../../wire/message-type.js'
import { bucketOfKey, keyHeadBytes, leafOfKey } from '../replication/stored-key.js'

/*
 * The stored marks of unpublished changes, and their messages:
 * docs/internals/cluster/multi-master-formats.md#mark-format.
 */

export const markType = {
  /** Asks another replica whether it has these records without a mark. It answers only for those that it has. */
  query: messageTypeBase.changes,
  /** Asks the partition's leader to publish these keys. */
  request: messageTypeBase.changes + 1,
  /** Confirms that the history has these records, or later states of their keys. */
  published: messageTypeBase.changes + 2,
  /** Answers a query. */
  unmarked: messageTypeBase.changes + 3,
} as const

/** A marked key, with the hash and the size of its record. */
export interface MarkedRecord {
  readonly partition: number
  /** The stored key. */
  readonly key: Uint8Array
  readonly high: number
  readonly low: number
  readonly bytes: number
}

/** A number that no bucket has. It is that of the keys of resets, and stands for a lag that concerns all buckets. */
export const allBuckets = 0xffff
/** The key whose mark stands for a `reset` of all buckets in the history. Such keys belong to partition 0. */
export const resetKey: Uint8Array = Uint8Array.of(0xff, 0xff, 0, 0)
export const isResetKey = (key: Uint8Array): boolean => bucketOfKey(key) === allBuckets

/** Returns the key that stands for a `reset` of one bucket. `scope` is what the bucket has when the reset is caused. */
export const bucketResetKey = (bucket: number, scope: Uint8Array | undefined): Uint8Array =>
  Buffer.concat([resetKey, Uint8Array.of(bucket >>> 8, bucket), scope ?? new Uint8Array(0)])

/** Returns `undefined` for a reset of all buckets. */
export function decodeBucketReset(key: Uint8Array): { bucket: number; scope: Uint8Array } | undefined {
  const scopeAt = keyHeadBytes + 2
  if (key.length < scopeAt) return undefined
  return { bucket: bucketOfKey(key.subarray(keyHeadBytes)), scope: key.subarray(scopeAt) }
}

/** The name of an empty metadata record that stands for a reset of all buckets while damaged marks are replaced. */
export const owedResetName = 'owed-reset'

/** Returns 16 bits that narrow down a key, so that a confirmation need not contain it. */
export const cellOf = (partition: number, key: Uint8Array): number => ((partition << 12) | leafOfKey(key)) & 0xffff

export function writeMarkedRecord(writer: ByteWriter, { partition, key, high, low, bytes }: MarkedRecord): void {
  writer.u16(partition)
  writer.shortBytes(key)
  writer.u32(high)
  writer.u32(low)
  writer.u32(bytes)
}

/** Decodes a `query` or a `request`. The keys are copies. */
export function readMarkedRecords(body: Uint8Array, partitions: number): MarkedRecord[] {
  const reader = readerOf(body)
  const records: MarkedRecord[] = []
  while (reader.remaining > 0) {
    const [partition, key] = [reader.u16(), reader.shortBytes().slice()]
    if (partition >= partitions || key.length < keyHeadBytes)
      throw new MalformedFrameError(reader.position, 'an entry in the queue of unpublished changes has an invalid key')
    records.push({ partition, key, high: reader.u32() | 0, low: reader.u32() | 0, bytes: reader.u32() })
  }
  return records
}

export function writeConfirmation(writer: ByteWriter, cell: number, high: number, low: number): void {
  writer.u16(cell)
  writer.u32(high)
  writer.u32(low)
}

export function readConfirmations(body: Uint8Array, confirm: (cell: number, high: number, low: number) => void): void {
  for (const reader = readerOf(body); reader.remaining > 0;) confirm(reader.u16(), reader.u32() | 0, reader.u32() | 0)
}

function readerOf(bytes: Uint8Array): ByteReader {
  const reader = new ByteReader()
  reader.reset(bytes)
  return reader
}

// The records in the store's `marksPartition`

export const stateKey: Uint8Array = Uint8Array.of(0)
export const slotPrefix: Uint8Array = Uint8Array.of(1)
export const groupPrefix: Uint8Array = Uint8Array.of(2)
const spilledKind = 3

/** How far a node's marks can be trusted. */
export interface MarkingState {
  /** A record with a later timestamp that has no mark is published. */
  readonly trustedAfterMs: number
  /** Records with a later timestamp have yet to be marked by a scan. `undefined` if no scan is needed. */
  readonly scanAfterMs: number | undefined
}

export const encodeMarkingState = ({ trustedAfterMs, scanAfterMs }: MarkingState): Uint8Array =>
  written((writer) => {
    writer.u53(trustedAfterMs)
    if (scanAfterMs !== undefined) writer.u53(scanAfterMs)
  })

export function decodeMarkingState(bytes: Uint8Array): MarkingState {
  const reader = readerOf(bytes)
  return { trustedAfterMs: reader.u53(), scanAfterMs: reader.remaining > 0 ? reader.u53() : undefined }
}

export const slotKey = (slot: number): Uint8Array => Uint8Array.of(slotPrefix[0]!, slot >>> 16, slot >>> 8, slot)
export const slotOfKey = (key: Uint8Array): number => (key[1]! << 16) | (key[2]! << 8) | key[3]!

export interface StoredMark {
  readonly partition: number
  /** Wall-clock time of the oldest change that may be unpublished. */
  readonly sinceMs: number
  readonly key: Uint8Array
}

export function writeSlot(writer: ByteWriter, { partition, sinceMs, key }: StoredMark): void {
  writer.u16(partition)
  writer.u53(sinceMs)
  writer.bytes(key)
}

export function decodeSlot(bytes: Uint8Array): StoredMark {
  const reader = readerOf(bytes)
  return { partition: reader.u16(), sinceMs: reader.u53(), key: reader.bytes(reader.remaining) }
}

/** Returns the key of the record that has the oldest time of the spilled marks of a partition and bucket. */
export const groupKey = (partition: number, bucket: number): Uint8Array =>
  Uint8Array.of(groupPrefix[0]!, partition >>> 8, partition, bucket >>> 8, bucket)

export const encodeGroup = (sinceMs: number): Uint8Array => written((writer) => writer.u53(sinceMs))

export const decodeGroup = (
  key: Uint8Array,
  value: Uint8Array,
): { partition: number; bucket: number; sinceMs: number } => ({
  partition: (key[1]! << 8) | key[2]!,
  bucket: (key[3]! << 8) | key[4]!,
  sinceMs: readerOf(value).u53(),
})

/** Returns the key of a spilled mark. With a bucket's `keyPrefix` as `key`, it is the prefix of all its marks. */
export function spilledKey(partition: number, key: Uint8Array): Uint8Array {
  const spilled = new Uint8Array(3 + key.length)
  spilled.set([spilledKind, partition >>> 8, partition])
  spilled.set(key, 3)
  return spilled
}

export const keyOfSpilled = (spilled: Uint8Array): Uint8Array => Uint8Array.from(spilled.subarray(3))
