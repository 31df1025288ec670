import { ByteReader } from './byte-reader.js'
import type { ByteWriter } from './byte-writer.js'
import { MalformedFrameError } from './malformed-frame-error.js'
import { type KeyMessage, type RequestRef, readOptional, writeOptional } from './replication-messages.js'

// Encodes the messages of the packed path. A block is an id and a list of entries, and its reply lists the entries that
// did not simply succeed. Decoded byte fields are views into the frame. See
// docs/internals/cluster/multi-master-formats.md.

export const blockEntriesMax = 1024
/** Size of a reply without exceptions. */
export const emptyBlockReplyBytes = 5

const replacesAllFlag = 1
const leafFlag = 2
const rewriteFlag = 4
const headOnlyFlag = 8
const keepsKeyEntryFlag = 16
const noBytes = new Uint8Array(0)

/** The fields of an entry, except for its record. A sender reuses one object for all entries. */
export class EntryHead {
  replicaEpoch = 0
  partition = 0
  key: Uint8Array = noBytes
  /** See `ClientWrite.replacesAll`. */
  replacesAll = false
  /** See `ReplicatedRecord.isRewrite`. */
  isRewrite = false
  /** Whether a read compares and returns records with short values. */
  isHeadOnly = false
  /** Whether the sender's record had the same key entry before the write. A replica with its leaf then writes none. */
  keepsKeyEntry = false
  hasLeaf = false
  /** The sender's hash of the key's hash tree leaf, before and after the entry's write, in two signed halves each. */
  readonly leaf: Int32Array = new Int32Array(4)
}

/** Writes an entry with the first `bytes` bytes of the record. */
export function writeEntry(writer: ByteWriter, head: EntryHead, record: Uint8Array | undefined, bytes: number): void {
  const { hasLeaf, leaf } = head
  writer.u32(head.replicaEpoch)
  writer.u16(head.partition)
  writer.shortBytes(head.key)
  writer.u8(
    (head.replacesAll ? replacesAllFlag : 0) |
      (hasLeaf ? leafFlag : 0) |
      (head.isRewrite ? rewriteFlag : 0) |
      (head.isHeadOnly ? headOnlyFlag : 0) |
      (head.keepsKeyEntry ? keepsKeyEntryFlag : 0),
  )
  if (hasLeaf) for (let i = 0; i < 4; i++) writer.u32(leaf[i]!)
  writer.u32(bytes)
  if (record !== undefined) writer.slice(record, 0, bytes)
}

export interface BlockEntry extends KeyMessage {
  /** The entry's position in its block, which takes the place of a request id. */
  readonly id: number
  readonly replacesAll: boolean
  readonly isRewrite: boolean
  readonly isHeadOnly: boolean
  /** For a write, the record. For a read, the head of the sender's record, or `undefined` if it offers none. */
  readonly record: Uint8Array | undefined
}

/** The entries of a received block, as columns that point into its bytes. One instance is reused for all blocks. */
export class BlockEntries {
  source: Uint8Array = noBytes
  count = 0
  readonly replicaEpochs: Uint32Array = new Uint32Array(blockEntriesMax)
  readonly partitions: Int32Array = new Int32Array(blockEntriesMax)
  readonly keyStarts: Int32Array = new Int32Array(blockEntriesMax)
  readonly keyEnds: Int32Array = new Int32Array(blockEntriesMax)
  /** Four numbers for each entry that has them. See `EntryHead.leaf`. */
  readonly leaves: Int32Array = new Int32Array(4 * blockEntriesMax)
  readonly #flags = new Uint8Array(blockEntriesMax)
  readonly #recordStarts = new Int32Array(blockEntriesMax)
  readonly #recordBytes = new Int32Array(blockEntriesMax)
  readonly #reader = new ByteReader()

  /**
   * Reads all entries up to the reader's end.
   *
   * @throws MalformedFrameError
   */
  read(reader: ByteReader): void {
    this.source = reader.source
    for (this.count = 0; reader.remaining > 0; this.count++) {
      const i = this.count
      if (i === blockEntriesMax)
        throw new MalformedFrameError(reader.position, `a block has more than ${blockEntriesMax} entries`)
      this.replicaEpochs[i] = reader.u32()
      this.partitions[i] = reader.u16()
      this.keyStarts[i] = reader.skip(reader.u16())
      this.keyEnds[i] = reader.position
      this.#flags[i] = reader.u8()
      if (this.hasLeaf(i)) for (let half = 0; half < 4; half++) this.leaves[4 * i + half] = reader.u32()
      this.#recordStarts[i] = reader.skip(reader.u32())
      this.#recordBytes[i] = reader.position - this.#recordStarts[i]!
    }
  }

  hasLeaf(i: number): boolean {
    return (this.#flags[i]! & leafFlag) !== 0
  }

  replacesAll(i: number): boolean {
    return (this.#flags[i]! & replacesAllFlag) !== 0
  }

  keepsKeyEntry(i: number): boolean {
    return (this.#flags[i]! & keepsKeyEntryFlag) !== 0
  }

  hasRecord(i: number): boolean {
    return this.#recordBytes[i]! > 0
  }

  key(i: number): Uint8Array {
    return this.#view(this.keyStarts[i]!, this.keyEnds[i]! - this.keyStarts[i]!)
  }

  /** Returns a view of the entry's record, which is empty if it has none. */
  record(i: number): Uint8Array {
    return this.#view(this.#recordStarts[i]!, this.#recordBytes[i]!)
  }

  #view(start: number, size: number): Uint8Array {
    this.#reader.reset(this.source, start)
    return this.#reader.bytes(size)
  }

  decode(i: number, requester: number): BlockEntry {
    return {
      requester,
      id: i,
      replicaEpoch: this.replicaEpochs[i]!,
      partition: this.partitions[i]!,
      key: this.key(i),
      replacesAll: this.replacesAll(i),
      isRewrite: (this.#flags[i]! & rewriteFlag) !== 0,
      isHeadOnly: (this.#flags[i]! & headOnlyFlag) !== 0,
      record: this.hasRecord(i) ? this.record(i) : undefined,
    }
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
  for (let before = -1; reader.remaining > 0;) {
    const index = reader.u16()
    if (index <= before)
      throw new MalformedFrameError(reader.position, 'the results in the reply to a batch of requests are out of order')
    before = index
    exceptions.push({ index, status: reader.u8(), record: readOptional(reader) })
  }
  return { requester, id, exceptions }
}
