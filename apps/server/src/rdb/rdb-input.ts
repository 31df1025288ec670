import { Crc64 } from './crc64.js'
import { RdbError } from './rdb-format.js'

const chunkBytes = 1 << 20
const empty = Buffer.alloc(0)
/** Maximum LZF expansion ratio: the longest back-reference turns 3 bytes into 264. */
const lzfGrowthMax = 88

function decompressLzf(compressed: Buffer, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length)
  let written = 0
  for (let at = 0; at < compressed.length;) {
    const control = compressed[at++]!
    if (control < 32) {
      if (at + control >= compressed.length || written + control >= length) break
      written += compressed.copy(bytes, written, at, at + control + 1)
      at += control + 1
    } else {
      const end = written + 2 + (control >> 5) + (control >> 5 === 7 ? compressed[at++]! : 0)
      let from = written - 1 - ((control & 31) << 8) - compressed[at++]!
      if (!(from >= 0 && end <= length)) break
      while (written < end) bytes[written++] = bytes[from++]!
    }
    if (at === compressed.length && written === length) return bytes
  }
  throw new RdbError('a compressed string is damaged')
}

export interface RdbSource {
  readonly size: number
  /** Reads from the file offset `position`, and returns the number of bytes read. */
  read(into: Buffer, position: number): number
}

/**
 * Reads the numbers and strings of an RDB file or DUMP payload sequentially, and computes their running checksum. A
 * file is read in chunks that are never reused, so returned buffers stay valid. Lengths are checked against the
 * remaining input before anything is allocated.
 */
export class RdbInput {
  readonly size: number
  /** Length of the latest string that was skipped for exceeding its limit. Callers reset it to 0. */
  skippedBytes = 0
  readonly #file: RdbSource | undefined
  readonly #crc = new Crc64()
  #chunk: Buffer = empty
  #chunkOffset = 0
  #at = 0

  constructor(source: Buffer | RdbSource) {
    if (Buffer.isBuffer(source)) this.#chunk = source
    else this.#file = source
    this.size = this.#file?.size ?? this.#chunk.length
  }

  get offset(): number {
    return this.#chunkOffset + this.#at
  }

  /** The CRC-64 of all bytes consumed so far. */
  get checksum(): Buffer {
    this.#dropConsumed()
    return this.#crc.bytes
  }

  #dropConsumed(): void {
    this.#crc.update(this.#chunk.subarray(0, this.#at))
    this.#chunk = this.#chunk.subarray(this.#at)
    this.#chunkOffset += this.#at
    this.#at = 0
  }

  #expect(length: number): void {
    if (length > this.size - this.offset) throw new RdbError('it is truncated, or a length is wrong')
  }

  /** Consumes `length` bytes, loading another chunk if necessary, and returns their offset in `#chunk`. */
  #take(length: number): number {
    if (this.#at + length > this.#chunk.length) {
      this.#expect(length)
      this.#dropConsumed()
      const chunk = Buffer.allocUnsafeSlow(Math.min(Math.max(length, chunkBytes), this.size - this.offset))
      this.#chunk = this.#fill(chunk, this.#chunkOffset, this.#chunk.copy(chunk))
    }
    this.#at += length
    return this.#at - length
  }

  #fill(chunk: Buffer, offset: number, filled: number): Buffer {
    for (let at = filled; at < chunk.length;) {
      const read = this.#file!.read(chunk.subarray(at), offset + at)
      if (read === 0) throw new RdbError('it has become shorter while it was read')
      at += read
    }
    return chunk
  }

  /** Returns a separate reader for the range `[start, end)`, which has already been consumed. */
  reread(start: number, end: number): RdbInput {
    return new RdbInput(
      this.#file === undefined
        ? this.#chunk.subarray(start, end)
        : this.#fill(Buffer.allocUnsafe(end - start), start, 0),
    )
  }

  byte(): number {
    const at = this.#take(1)
    return this.#chunk[at]!
  }

  bytes(length: number): Buffer {
    const at = this.#take(length)
    return this.#chunk.subarray(at, at + length)
  }

  skip(length: number): void {
    for (let left = length; left > 0; left -= chunkBytes) this.#take(Math.min(left, chunkBytes))
  }

  /** Reads a timestamp, in milliseconds since the epoch. */
  time(): number {
    return Number(this.bytes(8).readBigInt64LE())
  }

  length(first = this.byte()): number {
    if (first < 0x40) return first
    if (first < 0x80) return ((first & 0x3f) << 8) | this.byte()
    return Number(this.number(first))
  }

  /** Reads a length-encoded integer that may need all 64 bits. */
  number(first = this.byte()): bigint {
    if (first < 0x80) return BigInt(this.length(first))
    if (first === 0x80) return BigInt(this.bytes(4).readUInt32BE())
    if (first === 0x81) return this.bytes(8).readBigUInt64BE()
    throw new RdbError('a length is damaged')
  }

  /**
   * Reads a string. One longer than `bytesMax` is skipped without being buffered: the result is then empty, and
   * `skippedBytes` is set to its length.
   */
  string(bytesMax: number): Buffer {
    const first = this.byte()
    if (first >= 0xc0 && first <= 0xc2) {
      const width = 1 << (first - 0xc0)
      return Buffer.from(`${this.bytes(width).readIntLE(0, width)}`)
    }
    const isCompressed = first === 0xc3
    const stored = this.length(isCompressed ? undefined : first)
    const length = isCompressed ? this.length() : stored
    this.#expect(stored)
    if (isCompressed && (length > lzfGrowthMax * stored || stored > 2 * length))
      throw new RdbError('a compressed string has a wrong length')
    if (length <= bytesMax) return isCompressed ? decompressLzf(this.bytes(stored), length) : this.bytes(length)
    this.skip(stored)
    this.skippedBytes = length
    return empty
  }
}
