import type { RecordLog } from '@caskade/engine'
import { partHeaderBytes } from '../strong/journal/block-format.js'
import { blockHeaderBytes, isBlock, partEnd, sealPart, writeBlockHeader } from '../strong/journal/journal-format.js'
import { OffsetList } from '../strong/journal/offset-list.js'
import { ByteReader } from '../wire/byte-reader.js'
import { ByteWriter } from '../wire/byte-writer.js'

/** See `RecordLog`: a record leaves out one place for so many of its bytes. */
const bytesPerOffsetUnit = 4
/** So many bytes of a part are verified before its length is known. Most parts are shorter. */
const firstVerifiedBytes = 256

/** The place of the part that begins so many bytes after the one at `place`. */
export const offsetAfter = (offset: number, bytes: number): number => offset + bytes / bytesPerOffsetUnit

/**
 * The records of a journal in a log of the engine. Since version 2, all records of a commit are the parts of one block,
 * which is one record of the log. Each part has a place of its own.
 */
export class JournalRecords {
  writesBlocks = false
  /** So many bytes this process has written. */
  written = 0
  readonly #log: RecordLog
  readonly #writer = new ByteWriter()
  readonly #blockWriter = new ByteWriter()
  readonly #reader = new ByteReader()
  /** For each block its place, and the place after its last part. */
  readonly #blocks = new OffsetList()
  /** The last record of the log is a block that this process has begun. */
  #hasBlock = false

  constructor(log: RecordLog) {
    this.#log = log
  }

  /** Passes the records of earlier processes on. Call it once, first. */
  replay(onRecord: (reader: ByteReader, offset: number) => void): void {
    const reader = this.#reader
    for (const { place: offset, bytes, start, end } of this.#log.records()) {
      if (!isBlock(bytes, start)) {
        reader.reset(bytes, start, end)
        onRecord(reader, offset)
        continue
      }
      this.#blocks.push(offset)
      this.#blocks.push(offsetAfter(offset, end - start))
      for (let at = start + blockHeaderBytes; at < end; ) {
        reader.reset(bytes, at, end)
        const next = partEnd(reader)
        onRecord(reader, offsetAfter(offset, at - start))
        at = next
      }
    }
  }

  /** Write the next record to it, then call `end`. */
  begin(): ByteWriter {
    const writer = this.#writer
    writer.clear()
    writer.length = partHeaderBytes
    return writer
  }

  /** Returns the place of the record. If it throws, nothing has changed. */
  end(): number {
    const writer = this.#writer
    if (this.writesBlocks) {
      sealPart(writer)
      return this.appendParts(writer.buffer, 0, writer.length)
    }
    const offset = this.#log.append(writer.buffer, partHeaderBytes, writer.length)
    this.#hasBlock = false
    this.written += writer.length - partHeaderBytes
    return offset
  }

  /** Returns the place of the first one. If it throws, nothing has changed. */
  appendParts(bytes: Uint8Array, start: number, end: number): number {
    const blocks = this.#blocks
    if (!this.#hasBlock || !this.#log.extend(bytes, start, end)) this.#beginBlock(bytes, start, end)
    const offset = blocks.at(blocks.length - 1)!
    blocks.set(blocks.length - 1, offsetAfter(offset, end - start))
    this.written += end - start
    return offset
  }

  #beginBlock(bytes: Uint8Array, start: number, end: number): void {
    const writer = this.#blockWriter
    writer.clear()
    writeBlockHeader(writer)
    writer.slice(bytes, start, end)
    const offset = this.#log.append(writer.buffer, 0, writer.length)
    this.#blocks.push(offset)
    this.#blocks.push(offsetAfter(offset, blockHeaderBytes))
    this.#hasBlock = true
  }

  /** Valid until the next call. */
  read(offset: number): ByteReader {
    const reader = this.#reader
    const block = this.#blocks.at(this.#firstEndingAfter(offset))
    if (block === undefined || block >= offset) {
      const { bytes, start, end } = this.#log.read(offset)
      reader.reset(bytes, start, end)
      return reader
    }
    const at = (offset - block) * bytesPerOffsetUnit
    const { bytes, start } = this.#log.read(block, at, at + firstVerifiedBytes)
    reader.reset(bytes, start + at, bytes.length)
    const end = partEnd(reader) - start
    if (end > at + firstVerifiedBytes) this.#log.verifyPart(block, at, end)
    return reader
  }

  /** Where in `#blocks` the first block is that ends after `place`. */
  #firstEndingAfter(offset: number): number {
    const blocks = this.#blocks
    let low = 0
    for (let high = blocks.length / 2; low < high; ) {
      const middle = (low + high) >>> 1
      if (blocks.at(2 * middle + 1)! <= offset) low = middle + 1
      else high = middle
    }
    return 2 * low
  }

  /** Records before `place` are not needed any more. */
  dropBefore(offset: number): void {
    this.#log.dropBefore(offset)
    // The last block may still get more parts.
    this.#blocks.dropFirst(Math.min(this.#firstEndingAfter(offset), this.#blocks.length - 2))
  }
}
