import { compareBytes, sameSlices } from '../../bytes/bytes.js'
import { CaskadeError } from '../../errors.js'
import type { ReadFile } from '../../io/storage.js'
import { type RecordFields, RecordView } from '../../log/record.js'
import type { TableSummary } from '../../manifest/manifest-state.js'
import { reads } from '../../plain-reads.js'
import type { KeyInterval } from '../../scan-range.js'
import type { RangeTombstones } from '../range/range-tombstones.js'
import type { RecordCursor } from '../record-cursor.js'
import type { BlockCache } from './block-cache.js'
import { BlockIndex, type BuiltIndex, buildIndex } from './block-index.js'
import { blockHeaderBytes, decodeRecord, findFingerprint, fingerprintOf, getUint48, offsetAt } from './block-layout.js'
import type { BlockLoads } from './block-loads.js'
import { type BlockRef, newBlockRef, touchLines } from './block-memory.js'
import { FilterChecksums, filterMayContain } from './bloom-filter.js'
import { type AccessPattern, TableBlocks } from './table-blocks.js'
import { type DamageGuard, type TableContents, TableCursor } from './table-cursor.js'
import { indexColumns, readSections, type TableSections } from './table-sections.js'
import { verifyTable } from './table-verify.js'
import { ValueDecoder } from './value-decoder.js'

const unused = new RecordView()

/**
 * An open table, which owns its file and closes it. Reads lend bytes of the mapping, the cache or a cursor. None of
 * them may be used after `close`.
 */
export class TableReader {
  readonly #file: ReadFile
  readonly #fileNumber: number
  readonly #sections: TableSections
  readonly #filter: Uint8Array
  /** 0: there is no filter, or it is damaged. */
  #filterProbes: number
  readonly #filterChecksums: FilterChecksums | undefined
  readonly #baseStamp: number
  /** Added to every sequence in the file: an ingested table is written before its sequence is known. */
  #sequenceShift: number
  readonly #built: BuiltIndex
  readonly #index: BlockIndex
  readonly #blocks: TableBlocks
  #contents: TableContents
  readonly #blockRef = newBlockRef()
  #decoder: ValueDecoder | undefined
  /** Whether some block begins with an older version of the key that ends the block before. */
  readonly #anyContinues: boolean
  /** Every read checks it: once the file is unmapped, the filter would make every key look absent. */
  #closed = false
  /** Bytes that were read only to overlap cache misses. They are stored, or else the compiler would remove the reads. */
  #touched = 0

  /**
   * Verifies header, footer, properties, filter and index. Data blocks are verified when they are first read. If this
   * throws (`CorruptionError` or `NewerFormatError`), the caller has to close the file. `built`: see `builtIndex`.
   */
  static open(
    file: ReadFile,
    fileNumber: number,
    cache: BlockCache,
    sequenceShift = 0,
    built?: BuiltIndex,
  ): TableReader {
    return new TableReader(file, fileNumber, cache, sequenceShift, built)
  }

  private constructor(
    file: ReadFile,
    fileNumber: number,
    cache: BlockCache,
    sequenceShift: number,
    built: BuiltIndex | undefined,
  ) {
    this.#file = file
    this.#sequenceShift = sequenceShift
    this.#fileNumber = fileNumber
    const sections = readSections(file, fileNumber)
    this.#sections = sections
    this.#filter = sections.filter
    this.#filterProbes = sections.properties.filterProbes
    this.#filterChecksums = file.mapping && new FilterChecksums(sections.filter)
    this.#baseStamp = sections.properties.baseStamp
    this.#built = built ?? buildIndex(indexColumns(file.path, sections))
    this.#index = new BlockIndex(sections.index, this.#built)
    this.#anyContinues = this.#index.anyContinues
    this.#blocks = new TableBlocks(file, fileNumber, this.#index, cache)
    this.#contents = { blocks: this.#blocks, index: this.#index, sections, sequenceShift }
  }

  /** For an ingested table, before its first read. */
  shiftSequences(sequenceShift: number): void {
    this.#sequenceShift = sequenceShift
    this.#contents = { blocks: this.#blocks, index: this.#index, sections: this.#sections, sequenceShift }
  }

  get summary(): TableSummary {
    return this.#sections.properties
  }

  get rangeTombstones(): RangeTombstones {
    return this.#sections.properties.rangeTombstones
  }

  /** False if the filter excludes keys with this hash. */
  mayContain(hash: number): boolean {
    if (this.#closed) throw this.#closedError()
    return this.#filterProbes === 0 || filterMayContain(this.#filter, this.#filterProbes, hash)
  }

  /** For prefetching. It may be empty. */
  get filter(): Uint8Array {
    return this.#filter
  }

  get index(): BlockIndex {
    return this.#index
  }

  /** Call ahead of `find` for a key whose block may have to come from the disk. `undefined`: there is nothing to wait for. */
  fetch(source: Uint8Array, start: number, end: number): Promise<void> | undefined {
    return this.#blocks.fetch(this.#index.locate(source, start, end))
  }

  /**
   * Whether the table has a record of the key. If finding that out would wait for the disk, it returns the load of the block:
   * see `TableBlocks.load`.
   */
  load(
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    loads: BlockLoads,
    isMemoryShort: boolean,
  ): Promise<void> | boolean {
    if (!this.mayContain(hash)) return false
    const block = this.#index.locate(source, start, end)
    const loading = this.#blocks.load(block, loads, isMemoryShort)
    if (loading !== undefined) return loading
    this.#blocks.read(block, this.#blockRef, true)
    return this.findInBlock(this.#blockRef, hash, source, start, end, Infinity, unused) >= 0
  }

  /** See `TableBlocks.peek`. */
  peek(block: number, blockRef: BlockRef): boolean {
    return this.#blocks.peek(block, blockRef)
  }

  /** Whether reads may often wait for the disk. */
  get anyCold(): boolean {
    return this.#blocks.anyCold
  }

  get mapped(): boolean {
    return this.#blocks.mapped
  }

  /**
   * Lends the newest version of the key `source[start, end)` whose sequence is at most `sequenceMax` to `target`.
   * Returns false if there is none; what `target` has then means nothing. A tombstone is found like a value. `hash` is
   * `hashKey` of the key. What is lent is valid until the next `find` in any table with the same cache. Allocates
   * nothing where blocks are mapped.
   */
  find(
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
  ): boolean {
    if (!this.mayContain(hash) && (reads.arePlain || this.#isFilterIntact(hash))) return false
    return this.#findFrom(this.#locate(source, start, end), hash, source, start, end, sequenceMax, target)
  }

  /** As `find` in a plain read, for a key that the table probably has. It skips the filter if the block is mapped and checked. */
  findLikely(
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
  ): boolean {
    if (this.#closed) throw this.#closedError()
    const block = this.#locate(source, start, end)
    if (!this.#blocks.peek(block, this.#blockRef) && !this.mayContain(hash)) return false
    return this.#findFrom(block, hash, source, start, end, sequenceMax, target)
  }

  #locate(source: Uint8Array, start: number, end: number): number {
    const index = this.#index
    const group = index.groupOf(source, start, end)
    this.#touched ^= index.touch(group) & 0xff
    return index.locate(source, start, end, group)
  }

  #findFrom(
    first: number,
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
  ): boolean {
    let block = first
    const blockRef = this.#blockRef
    do {
      this.#blocks.read(block, blockRef, reads.arePlain)
      const size = this.findInBlock(blockRef, hash, source, start, end, sequenceMax, target)
      if (size > 0 && !this.decompress(blockRef, target, size)) throw this.#blocks.damagedValue(block)
      if (size >= 0) return true
      block++
    } while (this.#anyContinues && this.#index.continuesWith(block, source, start, end))
    return false
  }

  /** Reads go on without a damaged filter. A compaction or a check of the file reports it. */
  #isFilterIntact(hash: number): boolean {
    if (this.#filterChecksums?.isIntact(hash) === false) this.#filterProbes = 0
    return this.#filterProbes !== 0
  }

  /** As `find`, in one block. Returns -1 if it has no such record, and otherwise what `decodeRecord` does. */
  findInBlock(
    { bytes, view, start: blockStart, length }: BlockRef,
    hash: number,
    source: Uint8Array,
    start: number,
    end: number,
    sequenceMax: number,
    target: RecordFields,
  ): number {
    const blockEnd = blockStart + length
    this.#touched ^= touchLines(bytes, blockStart, blockEnd)
    const fingerprint = fingerprintOf(hash)
    const count = bytes[blockStart]! | (bytes[blockStart + 1]! << 8)
    const offsetBytes = bytes[blockStart + 2]!
    const fingerprints = blockStart + blockHeaderBytes
    const offsets = fingerprints + count
    const baseSequence = getUint48(bytes, blockStart + 4) + this.#sequenceShift
    for (
      let entry = findFingerprint(view, fingerprints, count, 0, fingerprint);
      entry < count;
      entry = findFingerprint(view, fingerprints, count, entry + 1, fingerprint)
    ) {
      const record = blockStart + offsetAt(bytes, offsets, offsetBytes, entry)
      this.#touched ^= touchLines(bytes, record, blockEnd)
      const size = decodeRecord(bytes, record, baseSequence, this.#baseStamp, target)
      if (target.sequence <= sequenceMax && sameSlices(bytes, target.keyStart, target.keyEnd, source, start, end))
        return size
    }
    return -1
  }

  /** Replaces the compressed value of a record in this block. False: it is malformed. */
  decompress({ view }: BlockRef, target: RecordFields, size: number): boolean {
    this.#decoder ??= new ValueDecoder(this.#sections.dictionary)
    return this.#decoder.decompressRecord(target, view, size)
  }

  /** Cursors do not use the cache. */
  cursor(pattern: AccessPattern = 'random', guard?: DamageGuard): RecordCursor {
    return new TableCursor(this.contents, pattern, guard)
  }

  /** For cursors. */
  get contents(): TableContents {
    if (this.#closed) throw this.#closedError()
    return this.#contents
  }

  /**
   * Bytes of the file that hold the records of a range, give or take a block at each end. For all records it is the
   * size of the whole file.
   */
  approximateSize({ lower, upper }: KeyInterval): number {
    const { smallestKey, largestKey } = this.summary
    const fromStart = lower === undefined || compareBytes(lower, smallestKey) <= 0
    const toEnd = upper === undefined || compareBytes(upper, largestKey) > 0
    if (
      (lower !== undefined && compareBytes(lower, largestKey) > 0) ||
      (upper !== undefined && compareBytes(upper, smallestKey) <= 0)
    )
      return 0
    const start = fromStart ? 0 : this.#index.approximateOffset(lower)
    const end = toEnd ? this.#file.size : this.#index.approximateOffset(upper)
    return Math.max(end - start, 0)
  }

  /** Checks every mapped block, as its first read would. Throws `CorruptionError`. */
  check(): void {
    for (let block = 0; block < this.#index.blocks; block++) this.#blocks.read(block, this.#blockRef, true)
  }

  /** Skips the check of mapped blocks. Call it if another reader has checked them since the file was written. */
  markVerified(): void {
    this.#blocks.markVerified()
  }

  /** For the next reader of this table, which then need not build it. This one must not read afterwards. */
  builtIndex(): BuiltIndex {
    // Whether a block has been checked is noted in the index.
    this.distrust()
    return this.#built
  }

  /** Makes the next read of each block check it again. */
  distrust(): void {
    this.#blocks.distrust()
  }

  /** Verifies the whole file: its checksums, and whatever it stores twice. Throws `CorruptionError`. */
  verify(): { records: number; bytes: number } {
    return verifyTable(this.#file, this.#fileNumber, this.#index, this.#blocks)
  }

  /** Memory besides the mapping and the cache. */
  get memoryBytes(): number {
    const { dictionary, filter } = this.#sections
    const copied = dictionary.length + this.#index.sectionBytes + (this.#filterChecksums?.byteLength ?? filter.length)
    return this.#index.memoryBytes + copied + (this.#decoder?.bytes.length ?? 0)
  }

  /** Closes the file; its blocks stay in the cache until `drop` or eviction. */
  close(): void {
    this.#closed = true
    this.#file.close()
  }

  #closedError(): CaskadeError {
    return new CaskadeError('CASKADE_CLOSED', `${this.#file.path} is closed: reads need the table to be open`)
  }
}
