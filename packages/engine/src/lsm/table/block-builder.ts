import { compareSlices, viewOf } from '../../bytes/bytes.js'
import { copyBytes, copyWithViews, wideBytes } from '../../bytes/copy-bytes.js'
import type { RecordFields } from '../../log/record.js'
import {
  blockEntriesMax,
  blockHeaderBytes,
  encodeRecordHeader,
  fingerprintOf,
  putUint48,
  recordHeaderBytesMax,
} from './block-layout.js'
import type { ValueCompressor } from './value-compressor.js'

/** Encodes records into one data block. A `TableBuilder` reuses it for all blocks of its table. */
export class BlockBuilder {
  count = 0
  #records = Buffer.allocUnsafeSlow(8192)
  #view = viewOf(this.#records)
  #recordsLength = 0
  #offsets = new Uint32Array(256)
  #fingerprints = new Uint8Array(256)
  #baseSequence = 0
  /**
   * The table's first stamp (a record's version or write time), from which all its stamps are stored as deltas. It
   * persists across blocks.
   */
  #baseStamp = 0
  /** Start of the last added key in `#records`. */
  #keyStart = 0
  #keyEnd = 0

  /** Size of the block if it were finished now. */
  get length(): number {
    return finishedBytes(this.count, this.#recordsLength)
  }

  /** Returns an upper bound on the block's size after adding `fields`. */
  lengthWith(fields: RecordFields): number {
    const keyBytes = fields.keyEnd - fields.keyStart
    const valueBytes = fields.valueEnd - fields.valueStart
    return finishedBytes(this.count + 1, this.#recordsLength + recordHeaderBytesMax + keyBytes + valueBytes)
  }

  /** The first stamp (record version or write time) in the table, or 0 if no record has had one yet. */
  get baseStamp(): number {
    return this.#baseStamp
  }

  get full(): boolean {
    return this.count === blockEntriesMax
  }

  /**
   * Appends a record. `size` is the uncompressed length of its value, so a shorter value in `fields` is already
   * compressed. If `compressor` is given, the value is compressed unless that saves too little. `view` is a `DataView`
   * of `fields.valueBytes`.
   */
  add(
    fields: RecordFields,
    hash: number,
    size: number,
    view: DataView | undefined,
    compressor: ValueCompressor | undefined,
  ): void {
    const { valueBytes, valueStart, valueEnd } = fields
    const compressed = compressor?.compress(valueBytes, valueStart, valueEnd, view) ?? 0
    if (compressor === undefined || compressed === 0) {
      this.#addHeader(fields, hash, valueEnd - valueStart, size)
      this.#addValue(valueBytes, view, valueStart, valueEnd)
    } else {
      this.#addHeader(fields, hash, compressed, size)
      this.#addValue(compressor.output, compressor.outputView, 0, compressed)
    }
  }

  #addValue(bytes: Uint8Array, view: DataView | undefined, start: number, end: number): void {
    const at = this.#ensureCapacity(end - start + wideBytes)
    this.#recordsLength = copyWithViews(bytes, view, start, end, this.#records, this.#view, at)
  }

  /** Encodes a single-record block up to the end of its key. The caller must write the value after it. */
  finishWithoutValue(fields: RecordFields, hash: number): Buffer {
    const size = fields.valueEnd - fields.valueStart
    this.#addHeader(fields, hash, size, size)
    return this.finish()
  }

  /** Returns the encoded block in a new buffer, and resets the builder. */
  finish(): Buffer {
    const { count } = this
    const offsetBytes = offsetBytesFor(count, this.#recordsLength)
    const recordsStart = blockHeaderBytes + count * (1 + offsetBytes)
    const block = Buffer.allocUnsafe(recordsStart + this.#recordsLength)
    block[0] = count
    block[1] = count >>> 8
    block[2] = offsetBytes
    block[3] = 0
    putUint48(block, 4, this.#baseSequence)
    block.set(this.#fingerprints.subarray(0, count), blockHeaderBytes)
    let at = blockHeaderBytes + count
    for (let i = 0; i < count; i++) {
      const offset = recordsStart + this.#offsets[i]!
      block[at++] = offset
      block[at++] = offset >>> 8
      if (offsetBytes === 4) {
        block[at++] = offset >>> 16
        block[at++] = offset >>> 24
      }
    }
    block.set(this.#records.subarray(0, this.#recordsLength), recordsStart)
    this.count = 0
    this.#recordsLength = 0
    return block
  }

  /** The last key that was added. Valid until the next `add`, even after `finish`. */
  get lastKey(): Uint8Array {
    return this.#records.subarray(this.#keyStart, this.#keyEnd)
  }

  /** Compares the key of a record with `lastKey`. */
  compareToLast({ keyBytes, keyStart, keyEnd }: RecordFields): number {
    return compareSlices(keyBytes, keyStart, keyEnd, this.#records, this.#keyStart, this.#keyEnd)
  }

  #addHeader(fields: RecordFields, hash: number, storedBytes: number, size: number): void {
    if (this.count === 0) this.#baseSequence = fields.sequence
    if (this.#baseStamp === 0) this.#baseStamp = fields.stamp
    if (this.count === this.#offsets.length) this.#grow()
    this.#offsets[this.count] = this.#recordsLength
    this.#fingerprints[this.count] = fingerprintOf(hash)
    this.count++
    const start = this.#ensureCapacity(recordHeaderBytesMax + fields.keyEnd - fields.keyStart)
    const keyStart = encodeRecordHeader(
      this.#records,
      start,
      fields,
      storedBytes,
      size,
      this.#baseSequence,
      this.#baseStamp,
    )
    this.#keyStart = keyStart
    this.#keyEnd = copyBytes(fields.keyBytes, fields.keyStart, fields.keyEnd, this.#records, keyStart)
    this.#recordsLength = this.#keyEnd
  }

  /** Ensures capacity for `length` more bytes, and returns the offset at which to write them. */
  #ensureCapacity(length: number): number {
    const needed = this.#recordsLength + length
    if (needed > this.#records.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(needed, this.#records.length * 2))
      larger.set(this.#records.subarray(0, this.#recordsLength))
      this.#records = larger
      this.#view = viewOf(larger)
    }
    return this.#recordsLength
  }

  #grow(): void {
    const offsets = new Uint32Array(this.#offsets.length * 2)
    offsets.set(this.#offsets)
    this.#offsets = offsets
    const fingerprints = new Uint8Array(offsets.length)
    fingerprints.set(this.#fingerprints)
    this.#fingerprints = fingerprints
  }
}

function offsetBytesFor(count: number, recordsLength: number): 2 | 4 {
  return blockHeaderBytes + count * 3 + recordsLength <= 65_536 ? 2 : 4
}

function finishedBytes(count: number, recordsLength: number): number {
  return blockHeaderBytes + count * (1 + offsetBytesFor(count, recordsLength)) + recordsLength
}
