import { ByteReader } from '../../wire/byte-reader.js'
import { ByteWriter } from '../../wire/byte-writer.js'

/*
 * Messages of multi-master range scans: docs/internals/cluster/range-jobs.md#scan-format. They are versioned by the
 * cluster protocol. Keys in JSON are Latin-1 strings.
 */

/** The records of one bucket in some partitions, in the order of the store: by partition, then by stored key. */
export interface ScanRange {
  /** The sender's topology epoch. Only a node with the same epoch responds. */
  readonly epoch: number
  /** Number of the bucket. */
  readonly bucket: number
  /** The partitions to scan, in ascending order. */
  readonly partitions: readonly number[]
  /** The scan begins after this stored key. */
  readonly after?: string | undefined
  /** Inclusive lower bound on client keys. `lt` is the exclusive upper bound. */
  readonly gte: string
  readonly lt?: string | undefined
}

/**
 * How much of each record is sent: nothing, the record with long values truncated to their first byte, or the entire
 * record.
 */
export type ScanDetail = 'none' | 'metadata' | 'values'

/** Requests the next page of records from a replica. */
export interface ScanRequest extends ScanRange {
  readonly about: 'bucket-scan'
  readonly detail: ScanDetail
  readonly limit: number
  readonly bytesMax: number
}

/**
 * Asks a replica to compare its records with the hashes of the records that another replica returned for the same
 * range.
 */
export interface CompareRequest extends ScanRange {
  readonly about: 'bucket-compare'
  /** The last stored key to compare. If absent, the comparison runs to the end of the partitions. */
  readonly last?: string | undefined
  /** The hashes of the records that the first replica returned for this range, encoded by `encodeHashes`. */
  readonly hashes: string
}

export interface ScanEnd {
  /** The stored key up to which the response is complete. Absent if the response covers the entire requested range. */
  readonly last?: string | undefined
  /** Partitions that this replica cannot read, and that the response does not cover. */
  readonly refused: readonly number[]
  /** Partitions in which this replica may have forgotten acknowledged writes. Absent if there are none. */
  readonly unverified?: readonly number[] | undefined
}

export interface ScanResponse extends ScanEnd {
  /** The records, encoded by `ScannedRecordsWriter`. */
  readonly records: string
}

export interface CompareResponse extends ScanEnd {
  /** Indexes of the hashes for which this replica has no durable record. */
  readonly missing: readonly number[]
  /** Stored keys of this replica's records that match none of the hashes. */
  readonly extra: readonly string[]
}

export interface ScannedRecord {
  readonly partition: number
  /** The key as stored: the bucket number and hash tree leaf, followed by the client's key. */
  readonly key: Uint8Array
  /** The encoded record. Empty if the requested detail is `none`. */
  readonly record: Uint8Array
  /** 53 bits of the record's hash, or 0 if the record is not durable yet. A hash of 0 never matches. */
  readonly hash: number
}

const bufferOf = ({ buffer, byteOffset, length }: Uint8Array): Buffer => Buffer.from(buffer, byteOffset, length)
const base64Of = ({ buffer, length }: ByteWriter): string => bufferOf(buffer).toString('base64', 0, length)

export const scanKeyText = (key: Uint8Array): string => bufferOf(key).toString('latin1')
export const scanKeyOf = (text: string): Uint8Array => Buffer.from(text, 'latin1')

/**
 * Encodes scanned records as base64. Each record is: partition u16 | key length u16 | key | record length u32 | record
 * | hash u64.
 */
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

/** Encodes the records' hashes as base64, with one u64 per record. */
export function encodeHashes(records: readonly ScannedRecord[]): string {
  const writer = new ByteWriter(8 + 8 * records.length)
  for (const { hash } of records) writer.u53(hash)
  return base64Of(writer)
}

export const decodeHashes = (base64: string): number[] => decodeAll(base64, (reader) => reader.u53())
