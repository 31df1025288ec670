import type { ByteReader } from './byte-reader.js'
import type { ByteWriter } from './byte-writer.js'
import { MalformedFrameError } from './malformed-frame-error.js'
import { type KeyMessage, type RequestRef, readOptional, writeOptional } from './replication-messages.js'

// Encodes the messages of the packed path. A block is an id and a list of entries, and its reply lists the entries that
// did not simply succeed. Decoded byte fields are views into the frame. See docs/cluster/multi-master-formats.md.

export const blockEntriesMax = 1024
/** Size of a reply without exceptions. */
export const emptyBlockReplyBytes = 5

const replacesAllFlag = 1
const leafFlag = 2
const rewriteFlag = 4

/** The sender's hash of a key's hash tree leaf, before and after the entry's write, in two signed halves each. */
export interface LeafHashes {
  readonly high: number
  readonly low: number
  nextHigh: number
  nextLow: number
}

export interface EntryKey extends Pick<KeyMessage, 'replicaEpoch' | 'partition' | 'key'> {
  readonly leaf?: LeafHashes | undefined
  /** See `ReplicatedRecord.isRewrite`. */
  readonly isRewrite?: boolean | undefined
}

export interface BlockEntry extends KeyMessage, EntryKey {
  /** The entry's position in its block, which takes the place of a request id. */
  readonly id: number
  /** See `ClientWrite.replacesAll`. */
  readonly replacesAll: boolean
  /** For a write, the record. For a read, the head of the sender's record, or `undefined` if it offers none. */
  readonly record: Uint8Array | undefined
}

/** Writes an entry with the first `bytes` bytes of the record. */
export function writeEntry(
  writer: ByteWriter,
  { replicaEpoch, partition, key, leaf, isRewrite }: EntryKey,
  record: Uint8Array | undefined,
  bytes: number,
  replacesAll: boolean,
): void {
  writer.u32(replicaEpoch)
  writer.u16(partition)
  writer.shortBytes(key)
  writer.u8((replacesAll ? replacesAllFlag : 0) | (leaf === undefined ? 0 : leafFlag) | (isRewrite ? rewriteFlag : 0))
  if (leaf !== undefined) {
    writer.u32(leaf.high)
    writer.u32(leaf.low)
    writer.u32(leaf.nextHigh)
    writer.u32(leaf.nextLow)
  }
  writer.u32(bytes)
  if (record !== undefined) writer.slice(record, 0, bytes)
}

export function readEntry(reader: ByteReader, requester: number, index: number): BlockEntry {
  if (index >= blockEntriesMax)
    throw new MalformedFrameError(reader.position, `a block has more than ${blockEntriesMax} entries`)
  const replicaEpoch = reader.u32()
  const partition = reader.u16()
  const key = reader.shortBytes()
  const flags = reader.u8()
  const leaf =
    flags & leafFlag
      ? { high: reader.u32() | 0, low: reader.u32() | 0, nextHigh: reader.u32() | 0, nextLow: reader.u32() | 0 }
      : undefined
  const replacesAll = (flags & replacesAllFlag) !== 0
  const isRewrite = flags & rewriteFlag ? true : undefined
  return {
    requester,
    id: index,
    replicaEpoch,
    partition,
    key,
    leaf,
    replacesAll,
    isRewrite,
    record: readOptional(reader),
  }
}

/** The answer to one entry, if it is not `ok` without a record. */
export interface BlockException {
  readonly index: number
  readonly status: number
  readonly record: Uint8Array | undefined
}

export interface BlockReply extends RequestRef {
  readonly exceptions: readonly BlockException[]
}

/** Returns the encoded size of a reply. */
export const blockReplyBytes = ({ exceptions }: BlockReply): number =>
  exceptions.reduce((sum, { record }) => sum + 7 + (record?.length ?? 0), emptyBlockReplyBytes)

/** The exceptions must be in the order of their entries. */
export function writeBlockReply(writer: ByteWriter, { requester, id, exceptions }: BlockReply): void {
  writer.u8(requester)
  writer.u32(id)
  for (const { index, status, record } of exceptions) {
    writer.u16(index)
    writer.u8(status)
    writeOptional(writer, record)
  }
}

export function readBlockReply(reader: ByteReader): BlockReply {
  const requester = reader.u8()
  const id = reader.u32()
  const exceptions: BlockException[] = []
  for (let before = -1; reader.remaining > 0; ) {
    const index = reader.u16()
    if (index <= before)
      throw new MalformedFrameError(reader.position, 'the results in the reply to a batch of requests are out of order')
    before = index
    exceptions.push({ index, status: reader.u8(), record: readOptional(reader) })
  }
  return { requester, id, exceptions }
}
