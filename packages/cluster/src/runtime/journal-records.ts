import type { RecordLog } from '@caskade/engine'
import { partHeaderBytes } from '../strong/journal/block-format.js'
import { blockHeaderBytes, isBlock, partEnd, sealPart, writeBlockHeader } from '../strong/journal/journal-format.js'
import { OffsetList } from '../strong/journal/offset-list.js'
import { ByteReader } from '../wire/byte-reader.js'
import { ByteWriter } from '../wire/byte-writer.js'

/** Bytes per unit of a `RecordLog` offset: offsets advance by one for every 4 bytes of a record. */
const bytesPerOffsetUnit = 4
/**
 * A log record can contain many journal records. To read one of them, whose length is not known yet, the checksum is
 * first verified for this many bytes. That covers most journal records entirely.
 */
const firstVerifiedBytes = 256

/**
 * Returns the log offset of the journal record that begins `bytes` bytes after the one at `offset`, within the same log
 * record.
 */
export const offsetAfter = (offset: number, bytes: number): number => offset + bytes / bytesPerOffsetUnit

/**
 * Stores journal records in an engine `RecordLog`, for `LogJournal`. All journal records of one commit are packed into a
 * single log record, called a block. Each journal record (a "part" of the block) still has its own offset, and can be
 * read individually. In logs of format version 1, each is a log record of its own.
 */
export class JournalRecords {
  /** Total bytes that this process has written. */
  written = 0
  readonly #log: RecordLog
  readonly #writer = new ByteWriter()
  readonly #blockWriter = new ByteWriter()
  readonly #reader = new ByteReader()
  /** Start and end offsets of the blocks, in pairs. A block is one log record that packs several journal records. */
  readonly #blocks = new OffsetList()
  /**
   * Whether the log's last record is a block of journal records that this process began, and to which it can try to
   * append more.
   */
  #hasBlock = false

  constructor(log: RecordLog) {
    this.#log = log
  }

  /** Calls `onRecord` for each record that earlier processes wrote. Call it once, before any other method. */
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
      for (let at = start + blockHeaderBytes; at < end;) {
        reader.reset(bytes, at, end)
        const next = partEnd(reader)
        onRecord(reader, offsetAfter(offset, at - start))
        at = next
      }
    }
  }

  /** Returns the writer for the next record. Write the record, then call `end`. */
  begin(): ByteWriter {
    const writer = this.#writer
    writer.clear()
    writer.length = partHeaderBytes
    return writer
  }

  /** Appends the record, and returns its offset. If it throws, nothing has changed. */
  end(): number {
    const writer = this.#writer
    sealPart(writer)
    return this.appendParts(writer.buffer, 0, writer.length)
  }

  /**
   * Appends journal records that are already encoded for packing into a shared log record, and returns the offset of
   * the first. If it throws, nothing has changed.
   */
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

  /** Returns a reader for the record at `offset`, valid until the next call. */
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

  /**
   * Returns the index in `#blocks` of the first block (a log record that packs several journal records) that ends after
   * `offset`.
   */
  #firstEndingAfter(offset: number): number {
    const blocks = this.#blocks
    let low = 0
    for (let high = blocks.length / 2; low < high;) {
      const middle = (low + high) >>> 1
      if (blocks.at(2 * middle + 1)! <= offset) low = middle + 1
      else high = middle
    }
    return 2 * low
  }

  /** Lets the log delete the records before `offset`. */
  dropBefore(offset: number): void {
    this.#log.dropBefore(offset)
    // Always keep the offsets of the last log record in `#blocks`, because more journal records may still be packed
    // into it.
    this.#blocks.dropFirst(Math.min(this.#firstEndingAfter(offset), this.#blocks.length - 2))
  }
}
