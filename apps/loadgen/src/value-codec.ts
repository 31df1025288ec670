import { crc32 } from 'node:zlib'
import { readHex, writeHex } from './key-codec.js'
import { Random } from './random.js'

/*
 * A value that can be verified. It is ASCII, so that it is the same in RESP and in JSON:
 *
 *   crc32 (8 hex) ':' record (13 hex) ':' sequence (8 hex) ':' bytes (8 hex) ':' filler
 *
 * The checksum covers everything after it. `bytes` is the length of the whole value.
 */
const recordAt = 9
const sequenceAt = 23
const bytesAt = 32
/** Minimum size of a verifiable value: the header without any filler. */
export const verifiableBytesMin = 41

/**
 * Size of the filler pool. It exceeds the LZ4 and zlib windows, so that one value's filler does not help to compress
 * the next.
 */
const poolBytes = 1 << 20
const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_'

/**
 * Generates filler that LZ4 compresses to about half: runs of 32 random characters alternate with runs of one repeated
 * character.
 */
function fillerPool(random: Random): Buffer {
  const pool = Buffer.alloc(poolBytes)
  for (let at = 0; at < poolBytes; at += 64) {
    for (let i = 0; i < 32; i++) pool[at + i] = alphabet.charCodeAt(random.nextUint32() & 63)
    pool.fill(alphabet.charCodeAt(random.nextUint32() & 63), at + 32, at + 64)
  }
  return pool
}

export class ValueWriter {
  readonly valueBytes: number
  readonly #verifiable: boolean
  readonly #pool: Buffer
  readonly #random: Random

  constructor(valueBytes: number, verifiable: boolean, seed: number) {
    if (verifiable && valueBytes < verifiableBytesMin) {
      throw new RangeError(`a verifiable value must have at least ${verifiableBytesMin} bytes, got ${valueBytes}`)
    }
    this.valueBytes = valueBytes
    this.#verifiable = verifiable
    this.#random = new Random(seed, 0xf111)
    this.#pool = fillerPool(this.#random)
  }

  /** Writes a value to `bytes[at, at + valueBytes)`. Unless the writer is `verifiable`, the value is only filler. */
  write(bytes: Buffer, at: number, record: number, sequence: number): void {
    if (!this.#verifiable) {
      this.#fill(bytes, at, this.valueBytes)
      return
    }
    bytes[at + 8] = 58
    writeHex(bytes, at + recordAt, record, 13)
    bytes[at + recordAt + 13] = 58
    writeHex(bytes, at + sequenceAt, sequence, 8)
    bytes[at + sequenceAt + 8] = 58
    writeHex(bytes, at + bytesAt, this.valueBytes, 8)
    bytes[at + bytesAt + 8] = 58
    this.#fill(bytes, at + verifiableBytesMin, this.valueBytes - verifiableBytesMin)
    writeHex(bytes, at, crc32(bytes.subarray(at + 8, at + this.valueBytes)), 8)
  }

  #fill(bytes: Buffer, at: number, length: number): void {
    let done = 0
    while (done < length) {
      const take = Math.min(length - done, poolBytes >> 1)
      const from = this.#random.nextUint32() & ((poolBytes >> 1) - 1)
      this.#pool.copy(bytes, at + done, from, from + take)
      done += take
    }
  }
}

/** Identifies the write that produced a value. */
export interface ValueOrigin {
  record: number
  sequence: number
}

/**
 * Reads the record number and sequence of the value `bytes[start, end)` into `origin`. Returns false if the value is
 * corrupt.
 */
export function readValueOrigin(bytes: Uint8Array, start: number, end: number, origin: ValueOrigin): boolean {
  if (end - start < verifiableBytesMin) return false
  if (readHex(bytes, start, 8) !== crc32(bytes.subarray(start + 8, end))) return false
  if (readHex(bytes, start + bytesAt, 8) !== end - start) return false
  origin.record = readHex(bytes, start + recordAt, 13)
  origin.sequence = readHex(bytes, start + sequenceAt, 8)
  return origin.record >= 0 && origin.sequence >= 0
}
