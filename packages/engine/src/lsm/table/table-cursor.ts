import { sameSlices, sharedLength } from '../../bytes/bytes.js'
import { copyWide, copyWithViews, noBytes, ownedMemory, ownedTogetherMax } from '../../bytes/copy-bytes.js'
import { CorruptionError } from '../../errors/errors.js'
import { entryOf } from '../../interface/entry.js'
import type { BorrowedEntry, Entry } from '../../interface/store.js'
import { RecordView } from '../../log/record.js'
import type { DamagedBlock } from '../range/range-tombstones.js'
import type { RecordCursor } from '../record-cursor.js'
import type { ScanLoads } from '../scan-loads.js'
import type { BlockIndex } from './block-index.js'
import { blockHeaderBytes, decodeRecord, getUint48, offsetAt } from './block-layout.js'
import { newBlockRef } from './block-memory.js'
import { type AccessPattern, BlockScratch, type TableBlocks } from './table-blocks.js'
import type { TableSections } from './table-sections.js'
import { kernelValueBytesMin, ValueDecoder } from './value-decoder.js'

/** A scratch record for `repeatsKey`, shared by all cursors. */
const previousRecord = new RecordView()

/** Decides whether a cursor may skip a corrupt block. If it returns false, or there is no guard, the cursor throws. */
export type DamageGuard = (block: DamagedBlock) => boolean

/** The parts of an open table that a cursor uses. */
export interface TableContents {
  readonly blocks: TableBlocks
  readonly index: BlockIndex
  readonly sections: TableSections
  /** An offset that is added to every sequence stored in the file, as for an ingested table. */
  readonly sequenceShift: number
}

export function damagedBlockOf({ index, sections, sequenceShift }: TableContents, block: number): DamagedBlock {
  const { smallestKey, largestKey, smallestSequence, largestSequence } = sections.properties
  return {
    span: index.spanOf(block, smallestKey, largestKey),
    oldest: smallestSequence + sequenceShift,
    newest: largestSequence + sequenceShift,
  }
}

/**
 * A bidirectional cursor over a table's records, used by scans and JavaScript compactions. `LevelCursor` extends it to
 * span the tables of a level.
 *
 * Unmapped blocks and decompressed values go into the cursor's own buffers. Its current record therefore stays valid
 * during other reads, and a scan does not evict blocks from the block cache.
 */
export class TableCursor extends RecordView implements RecordCursor {
  valid = false

  readonly #pattern: AccessPattern
  readonly #guard: DamageGuard | undefined
  readonly #blockRef = newBlockRef()
  #table: TableContents
  #scratch: BlockScratch
  #decoder: ValueDecoder | undefined
  #baseStamp: number
  #block = -1
  #entry = 0
  #entries = 0
  /** End of the current record, where the next one begins. */
  #recordEnd = 0
  /** The uncompressed size of the current value while it is still compressed, and otherwise 0. */
  #compressedSize = 0
  #baseSequence = 0
  #offsets = 0
  #offsetBytes = 2
  /** Set once the cursor loads ahead for an asynchronous scan. */
  #loads: ScanLoads | undefined
  /** The adjacent table whose nearest block was loaded ahead, with the buffers for reading that table. */
  #adjacent: { readonly table: TableContents; readonly scratch: BlockScratch } | undefined

  constructor(table: TableContents, pattern: AccessPattern, guard?: DamageGuard) {
    super()
    this.#pattern = pattern
    this.#guard = guard
    this.#table = table
    this.#scratch = new BlockScratch(pattern)
    this.#baseStamp = table.sections.properties.baseStamp
  }

  /** Rebinds the cursor to another table. The caller must then position it. */
  protected switchTable(table: TableContents): void {
    if (table === this.#table) return
    this.#table = table
    this.#scratch = this.#adjacent?.table === table ? this.#adjacent.scratch : new BlockScratch(this.#pattern)
    this.#adjacent = undefined
    this.#baseStamp = table.sections.properties.baseStamp
    this.#decoder = undefined
    this.#block = -1
  }

  /**
   * A hook for subclasses, which call `switchTable` with the next (`step` 1) or previous (-1) table. Returns false if
   * there is none.
   */
  protected switchToNextTable(_step: 1 | -1): boolean {
    return false
  }

  /** A hook for subclasses, which return the table to which `switchToNextTable` would switch. */
  protected adjacentTable(_step: 1 | -1): TableContents | undefined {
    return undefined
  }

  loadSeek(bound: Uint8Array | undefined, loads: ScanLoads): void {
    this.#loads = loads
    const { index, blocks } = this.#table
    const { backward } = loads
    const last = index.blocks - 1
    const block = bound === undefined ? (backward ? last : 0) : index.locate(bound, 0, bound.length)
    // A seek may end in the block after the one that it searches, and in reverse it then steps back.
    blocks.loadAhead(backward ? Math.max(0, block - 1) : block, Math.min(last, block + 1), this.#scratch, loads)
    if (backward && block === 0) this.#loadAfter(block, loads)
  }

  /** Loads the block that follows `block` in the scan's direction. */
  #loadAfter(block: number, loads: ScanLoads): void {
    const step = loads.backward ? -1 : 1
    const next = block + step
    if (next >= 0 && next < this.#table.index.blocks) {
      this.#table.blocks.loadAhead(next, next, this.#scratch, loads)
      return
    }
    const table = this.adjacentTable(step)
    if (table === undefined) return
    if (this.#adjacent?.table !== table) this.#adjacent = { table, scratch: new BlockScratch(this.#pattern) }
    const nearest = loads.backward ? table.index.blocks - 1 : 0
    table.blocks.loadAhead(nearest, nearest, this.#adjacent.scratch, loads)
  }

  first(): void {
    this.#toFirstFrom(0)
  }

  last(): void {
    this.#toLastFrom(this.#table.index.blocks - 1)
  }

  seek(source: Uint8Array, start: number, end: number): void {
    const block = this.#table.index.locate(source, start, end)
    // Reload the block even if the cursor is already in it. The cursor may be reused for a long time, and the block may
    // since have been marked for another checksum verification (see `TableBlocks.distrust`).
    if (this.#pattern === 'random') this.#block = -1
    if (!this.#enter(block, false)) {
      this.#toFirstFrom(block + 1)
      return
    }
    let low = 0
    let high = this.#entries
    // Binary search that skips known common prefixes. `lowShared` and `highShared` count the leading bytes that the
    // searched key shares with the keys at the lower and upper bound. Every key in between shares at least the smaller
    // of the two counts.
    let lowShared = 0
    let highShared = 0
    while (low < high) {
      const middle = (low + high) >>> 1
      this.#decodeAt(this.#recordAt(middle))
      const { keyBytes, keyStart, keyEnd } = this
      let shared = Math.min(lowShared, highShared)
      shared += sharedLength(keyBytes, keyStart + shared, keyEnd, source, start + shared, end)
      if (
        start + shared < end &&
        (keyStart + shared >= keyEnd || keyBytes[keyStart + shared]! < source[start + shared]!)
      ) {
        low = middle + 1
        lowShared = shared
      } else {
        high = middle
        highShared = shared
      }
    }
    if (low < this.#entries) this.#moveTo(low)
    else this.#toFirstFrom(this.#block + 1)
  }

  next(): void {
    if (!this.valid) return
    if (this.#entry + 1 < this.#entries) {
      this.#entry++
      this.#loadRecordAt(this.#recordEnd)
    } else {
      this.#toFirstFrom(this.#block + 1)
    }
  }

  previous(): void {
    if (!this.valid) return
    if (this.#entry > 0) {
      this.#moveTo(this.#entry - 1)
    } else {
      this.#toLastFrom(this.#block - 1)
    }
  }

  override copyEntry(keysOnly: boolean): Entry {
    if (!keysOnly && this.#compressedSize >= kernelValueBytesMin) this.decompress()
    const { keyStart, keyEnd, valueStart, valueEnd } = this
    const size = this.#compressedSize
    const valueLength = size === 0 ? valueEnd - valueStart : size
    if (keyEnd - keyStart > ownedTogetherMax || valueLength > ownedTogetherMax) {
      if (!keysOnly) this.decompress()
      return super.copyEntry(keysOnly)
    }
    const { bytes, view } = this.#blockRef
    const keyAt = ownedMemory.reserve(keyEnd - keyStart)
    copyWide(view, bytes.length, keyStart, keyEnd, ownedMemory.view, keyAt)
    const key = ownedMemory.take(keyAt, keyEnd - keyStart)
    let value: Uint8Array = noBytes
    if (!keysOnly) {
      const at = ownedMemory.reserve(valueLength)
      const target = ownedMemory.view
      if (size === 0)
        copyWithViews(this.valueBytes, this.valueView, valueStart, valueEnd, ownedMemory.bytes, target, at)
      else {
        this.#decoder ??= new ValueDecoder(this.#table.sections.dictionary)
        if (!this.#decoder.decodeTo(target, at, bytes, view, valueStart, valueEnd, size))
          throw this.#table.blocks.damagedValue(this.#block)
      }
      value = ownedMemory.take(at, valueLength)
    }
    return entryOf(this, key, value)
  }

  override fillBorrowedEntry(borrowed: BorrowedEntry, keysOnly: boolean): BorrowedEntry {
    if (!keysOnly) this.decompress()
    return super.fillBorrowedEntry(borrowed, keysOnly)
  }

  repeatsKey(): boolean {
    const entry = this.#entry
    if (entry === 0) return this.#table.index.continues(this.#block)
    const { bytes, start } = this.#blockRef
    const fingerprint = start + blockHeaderBytes + entry
    if (bytes[fingerprint] !== bytes[fingerprint - 1]) return false
    decodeRecord(bytes, this.#recordAt(entry - 1), 0, 0, previousRecord)
    return sameSlices(bytes, previousRecord.keyStart, previousRecord.keyEnd, bytes, this.keyStart, this.keyEnd)
  }

  /**
   * Moves to the first record at or after the start of `block`. A corrupt block is skipped if the cursor's
   * `DamageGuard` callback allows that.
   */
  #toFirstFrom(block: number): void {
    for (let next = block; next < this.#table.index.blocks; next++) {
      if (!this.#enter(next, false)) continue
      this.#moveTo(0)
      return
    }
    if (this.switchToNextTable(1)) this.#toFirstFrom(0)
    else this.valid = false
  }

  /**
   * Moves to the last record at or before the end of `block`. A corrupt block is skipped if the cursor's `DamageGuard`
   * callback allows that.
   */
  #toLastFrom(block: number): void {
    for (let next = block; next >= 0; next--) {
      if (!this.#enter(next, true)) continue
      this.#moveTo(this.#entries - 1)
      return
    }
    if (this.switchToNextTable(-1)) this.#toLastFrom(this.#table.index.blocks - 1)
    else this.valid = false
  }

  /**
   * Loads a block. If the block is corrupt, it returns false if the cursor's `DamageGuard` callback allows skipping it,
   * and otherwise throws.
   */
  #enter(block: number, backward: boolean): boolean {
    if (block === this.#block) return true
    this.valid = false
    this.#block = -1
    const blockRef = this.#blockRef
    try {
      this.#table.blocks.readUncached(block, blockRef, this.#scratch, backward)
    } catch (error) {
      if (error instanceof CorruptionError && this.#guard?.(damagedBlockOf(this.#table, block))) return false
      throw error
    }
    const { bytes, start } = blockRef
    this.#block = block
    this.#entries = bytes[start]! | (bytes[start + 1]! << 8)
    this.#offsetBytes = bytes[start + 2]!
    this.#baseSequence = getUint48(bytes, start + 4) + this.#table.sequenceShift
    this.#offsets = start + blockHeaderBytes + this.#entries
    if (this.#loads !== undefined) this.#loadAfter(block, this.#loads)
    return true
  }

  #moveTo(entry: number): void {
    this.#entry = entry
    this.valid = true
    this.#loadRecordAt(this.#recordAt(entry))
  }

  #recordAt(entry: number): number {
    const { bytes, start } = this.#blockRef
    return start + offsetAt(bytes, this.#offsets, this.#offsetBytes, entry)
  }

  #decodeAt(at: number): void {
    this.#compressedSize = decodeRecord(this.#blockRef.bytes, at, this.#baseSequence, this.#baseStamp, this)
    this.#recordEnd = this.valueEnd
  }

  #loadRecordAt(at: number): void {
    this.#decodeAt(at)
    if (this.#pattern === 'random') this.decompress()
  }

  /** The current table's compression dictionary. */
  get dictionary(): Uint8Array {
    return this.#table.sections.dictionary
  }

  /** The uncompressed size of the current value. */
  get valueSize(): number {
    return this.#compressedSize || this.valueEnd - this.valueStart
  }

  get keyView(): DataView {
    return this.#blockRef.view
  }

  /** A `DataView` of `valueBytes`. */
  get valueView(): DataView {
    return this.valueBytes === this.#blockRef.bytes ? this.#blockRef.view : this.#decoder!.view
  }

  decompress(): void {
    const size = this.#compressedSize
    if (size === 0) return
    this.#decoder ??= new ValueDecoder(this.#table.sections.dictionary)
    if (!this.#decoder.decompressRecord(this, this.#blockRef.view, size))
      throw this.#table.blocks.damagedValue(this.#block)
    this.#compressedSize = 0
  }
}
