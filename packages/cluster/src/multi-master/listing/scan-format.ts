import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'

/* docs/cluster/range-jobs.md#scan-format. Its version is the protocol of the cluster. Keys in JSON are latin1 strings. */

/** The records of one bucket in some partitions, in the order of the store: by partition, then by stored key. */
export interface ScanRange {
  /** Only a node with the same topology answers. */
  readonly epoch: number
  /** Number of the bucket. */
  readonly bucket: number
  /** Ascending. */
  readonly partitions: readonly number[]
  /** The scan begins after this stored key. */
  readonly after?: string | undefined
  /** Bounds for the clients' keys. */
  readonly gte: string
  readonly lt?: string | undefined
}

/** How much of each record is sent: nothing, all but the first byte of long values, or everything. */
export type ScanDetail = 'none' | 'metadata' | 'values'

/** Asks an owner for its next records. */
export interface ScanRequest extends ScanRange {
  readonly about: 'bucket-scan'
  readonly detail: ScanDetail
  readonly limit: number
  readonly bytesMax: number
}

/** Asks another owner whether it has the same records. */
export interface CompareRequest extends ScanRange {
  readonly about: 'bucket-compare'
  /** The comparison ends with this stored key. Absent: at the end of the partitions. */
  readonly last?: string | undefined
  /** From `encodeHashes`. */
  readonly hashes: string
}

export interface ScanEnd {
  /** The answer is complete up to this stored key. Absent: to the end of the question's range. */
  readonly last?: string | undefined
  /** The partitions that this owner cannot read. The answer says nothing about them. */
  readonly refused: readonly number[]
}

export interface ScanResponse extends ScanEnd {
  /** From `ScannedRecordsWriter`. */
  readonly records: string
}

export interface CompareResponse extends ScanEnd {
  /** Indexes of the hashes for which this owner has no durable record. */
  readonly missing: readonly number[]
  /** Stored keys of this owner's records that match none of the hashes. */
  readonly extra: readonly string[]
}

export interface ScannedRecord {
  readonly partition: number
  /** As stored. */
  readonly key: Uint8Array
  /** Empty with the detail `none`. */
  readonly record: Uint8Array
  /** 53 bits of the record's hash. 0: the record is not durable yet, so it matches no other. */
  readonly hash: number
}

const bufferOf = ({ buffer, byteOffset, length }: Uint8Array): Buffer => Buffer.from(buffer, byteOffset, length)
const base64Of = ({ buffer, length }: ByteWriter): string => bufferOf(buffer).toString('base64', 0, length)

export const scanKeyText = (key: Uint8Array): string => bufferOf(key).toString('latin1')
export const scanKeyOf = (text: string): Uint8Array => Buffer.from(text, 'latin1')

/** Base64 of: partition u16 | key length u16 | key | record length u32 | record | hash u64, for each record. */
export class ScannedRecordsWriter {
  readonly #writer = new ByteWriter()

  get bytes(): number {
    return this.#writer.length
  }

  add(partition: number, key: Uint8Array, record: Uint8Array, hash: number): void {
    this.#writer.u16(partition)
    this.#writer.shortBytes(key)
    this.#writer.longBytes(record)
    this.#writer.u53(hash)
  }

  toString(): string {
    return base64Of(this.#writer)
  }
}

function decodeAll<T>(base64: string, decode: (reader: ByteReader) => T): T[] {
  const reader = new ByteReader()
  reader.reset(Buffer.from(base64, 'base64'))
  const all: T[] = []
  while (reader.remaining > 0) all.push(decode(reader))
  return all
}

export const decodeScannedRecords = (base64: string): ScannedRecord[] =>
  decodeAll(base64, (reader) => ({
    partition: reader.u16(),
    key: reader.shortBytes(),
    record: reader.longBytes(),
    hash: reader.u53(),
  }))

/** Base64 of one u64 for each record. */
export function encodeHashes(records: readonly ScannedRecord[]): string {
  const writer = new ByteWriter(8 + 8 * records.length)
  for (const { hash } of records) writer.u53(hash)
  return base64Of(writer)
}

export const decodeHashes = (base64: string): number[] => decodeAll(base64, (reader) => reader.u53())
