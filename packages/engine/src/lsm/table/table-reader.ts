import { compareBytes, sameSlices, viewOf } from '../../bytes/bytes.js'
import { CaskadeError } from '../../errors/errors.js'
import type { ReadFile } from '../../io/storage.js'
import type { KeyInterval } from '../../keys/scan-range.js'
import { type RecordFields, RecordView } from '../../log/record.js'
import type { TableSummary } from '../../manifest/manifest-state.js'
import { reads } from '../../store-parts/plain-reads.js'
import type { RangeTombstones } from '../range/range-tombstones.js'
import type { RecordCursor } from '../record-cursor.js'
import type { BlockCache } from './block-cache.js'
import { BlockIndex, type BuiltIndex, buildIndex } from './block-index.js'
import {
  baseSequenceOf,
  blockHeaderBytes,
  decodeRecord,
  findFingerprint,
  fingerprintOf,
  offsetAt,
} from './block-layout.js'
import type { BlockLoads } from './block-loads.js'
import { type BlockRef, newBlockRef, touchLines } from './block-memory.js'
import { FilterChecksums, filterMayContain } from './bloom-filter.js'
import type { HashIndex } from './hash-index.js'
import { type AccessPattern, TableBlocks } from './table-blocks.js'
import { type DamageGuard, type TableContents, TableCursor } from './table-cursor.js'
import { indexColumns, readSections, type TableSections } from './table-sections.js'
import { verifyTable } from './table-verify.js'
import { ValueDecoder } from './value-decoder.js'

const scratchRecord = new RecordView()

export interface TableReaderOptions {
  /** An index from an earlier reader's `builtIndex`. */
  readonly built?: BuiltIndex | undefined
  /**
   * Whether a mapped table's index is decoded, and its mapping given to V8, only at the first read. All checksums are
   * verified at once anyway.
   */
  readonly defersIndex?: boolean
  /** Whether a mapped table's Bloom filter is copied to the process's own memory, which the system cannot evict. */
  readonly copiesFilter?: boolean
}

/**
 * An open table, which serves point reads and creates cursors. The LSM store keeps one per live table, and background
 * jobs open their own.
 *
 * It owns its file, and keeps the index and dictionary in memory. Read results point into the mapping, the block cache
 * or a reused buffer, and must not be used after `close`.
 */
export class TableReader {
  readonly fileNumber: number
  /** Batched reads without a hash index, which `LookupMemory` counts. */
  unindexedReads = 0
  readonly mapped: boolean
  /** The file's mapping and a view of it, once the index of a mapped table is decoded. */
  mapping: Uint8Array | undefined
  view: DataView | undefined
  readonly #file: ReadFile
  readonly #sections: TableSections
  readonly #filter: Uint8Array
  /**
   * Number of Bloom filter bits that a lookup tests. 0 disables the filter, because the table has none or it is
   * corrupt.
   */
  #filterProbes: number
  readonly #filterChecksums: FilterChecksums | undefined
  readonly #baseStamp: number
  /**
   * An offset that is added to every stored sequence, because an ingested table is written before its sequence is
   * known.
   */
  #sequenceShift: number
  readonly #cache: BlockCache
  // The next five are set by `#decodeIndex`.
  #built: BuiltIndex | undefined
  #index: BlockIndex | undefined
  #blocks: TableBlocks | undefined
  /** Whether the versions of any key span a block boundary. */
  #anyContinues = false
  #contents: TableContents | undefined
  #isRandom = false
  readonly #blockRef = newBlockRef()
  #decoder: ValueDecoder | undefined
  /**
   * Whether the table is closed. Every read checks this, because once the file has been unmapped, its Bloom filter
   * would silently report every key as absent.
   */
  #closed = false
  /**
   * Accumulates the bytes that prefetches read. The compiler would eliminate those reads if their results were not
   * stored.
   */
  #touched = 0

  /**
   * Opens a table, verifying everything but its data blocks, which are verified when they are read. If it throws
   * `CorruptionError` or `NewerFormatError`, the caller must close the file.
   */
  static open(
    file: ReadFile,
    fileNumber: number,
    cache: BlockCache,
    sequenceShift = 0,
    options: TableReaderOptions = {},
  ): TableReader {
    return new TableReader(file, fileNumber, cache, sequenceShift, options)
  }

  private constructor(
    file: ReadFile,
    fileNumber: number,
    cache: BlockCache,
    sequenceShift: number,
    { built, defersIndex = false, copiesFilter = false }: TableReaderOptions,
  ) {
    this.#file = file
    this.mapped = (file.pages ?? file.mapping) !== undefined
    this.#sequenceShift = sequenceShift
    this.fileNumber = fileNumber
    this.#cache = cache
    const sections = readSections(file, fileNumber, copiesFilter)
    if (this.mapped && copiesFilter) file.advise(sections.filterOffset, sections.filter.length, 'dont-need')
    else if (this.mapped) this.#filterChecksums = new FilterChecksums(sections.filter)
    this.#sections = sections
    this.#filter = sections.filter
    this.#filterProbes = sections.properties.filterProbes
    this.#baseStamp = sections.properties.baseStamp
    this.#built = built
    if (!defersIndex || !this.mapped || built !== undefined) this.#decodeIndex()
  }

  /** Throws `CorruptionError` if the index contradicts the other sections. */
  #decodeIndex(): TableContents {
    if (this.#closed) throw this.#closedError()
    const sections = this.#sections
    this.#built ??= buildIndex(indexColumns(this.#file.path, sections))
    const index = new BlockIndex(sections.index, this.#built)
    const blocks = new TableBlocks(this.#file, this.fileNumber, index, this.#cache)
    if (this.#isRandom) blocks.setRandom(true)
    this.mapping = this.#file.mapping
    this.view = this.mapping && viewOf(this.mapping)
    this.#index = index
    this.#blocks = blocks
    this.#anyContinues = index.anyContinues
    this.#contents = { blocks, index, sections, sequenceShift: this.#sequenceShift }
    return this.#contents
  }

  /**
   * Sets the offset that is added to every sequence number in an ingested table, which was written before its sequence
   * number was known. Call it before the first read.
   */
  shiftSequences(sequenceShift: number): void {
    this.#sequenceShift = sequenceShift
    this.#contents &&= { ...this.#contents, sequenceShift }
  }

  /** See `TableBlocks.setRandom`. */
  setRandom(isRandom: boolean): void {
    this.#isRandom = isRandom
    this.#blocks?.setRandom(isRandom)
  }

  get summary(): TableSummary {
    return this.#sections.properties
  }

  get rangeTombstones(): RangeTombstones {
    return this.#sections.properties.rangeTombstones
  }

  /** Tests the Bloom filter. A result of false means that no key in the table has this hash. */
  mayContain(hash: number): boolean {
    if (this.#closed) throw this.#closedError()
    return this.#filterProbes === 0 || filterMayContain(this.#filter, this.#filterProbes, hash)
  }

  /** The raw Bloom filter, exposed for prefetching. It is empty if the table has none. */
  get filter(): Uint8Array {
    return this.#filter
  }

  get index(): BlockIndex {
    return this.#index ?? this.#decodeIndex().index
  }

  get blocks(): TableBlocks {
    return this.#blocks ?? this.#decodeIndex().blocks
  }

  get hashIndex(): HashIndex | undefined {
    return this.#blocks?.hashIndex
  }

  set hashIndex(index: HashIndex | undefined) {
    this.blocks.hashIndex = index
  }

  /**
   * Makes sure that a key's block is in memory. If that needs a disk read, it returns a promise for loading the block.
   * Otherwise it returns whether the table has a record of the key. See `TableBlocks.load`.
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
    const block = this.index.locate(source, start, end)
    const loading = this.blocks.load(block, loads, isMemoryShort)
    if (loading !== undefined) return loading
    this.blocks.read(block, this.#blockRef, true)
    return this.findInBlock(this.#blockRef, hash, source, start, end, Infinity, scratchRecord) >= 0
  }

  /**
   * Points `blockRef` at a block if it is mapped and already verified, and returns whether it is. See
   * `TableBlocks.peek`.
   */
  peek(block: number, blockRef: BlockRef): boolean {
    return this.blocks.peek(block, blockRef)
  }

  /**
   * Whether reads may often wait for the disk, because the table is not mapped or many of its blocks have never been
   * read by this process.
   */
  get anyCold(): boolean {
    return this.#blocks === undefined || this.#blocks.anyCold
  }

  /**
   * Finds the newest version of the key `source[start, end)` with a sequence up to `sequenceMax`, which may be a
   * tombstone. `hash` is the key's `hashKey`. Returns false if there is none, leaving `target` unspecified.
   *
   * On success, `target` points at borrowed bytes, which are valid until the next `find` in any table that shares the
   * cache. Lookups in a mapped table do not allocate.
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

  /**
   * Like `find`, for a key that is probably in the table. It skips the Bloom filter if the key's block is mapped and
   * was verified earlier. It trusts earlier checksum checks, so use it only for results that are returned to a client
   * and not stored again.
   */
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
    if (!this.blocks.peek(block, this.#blockRef) && !this.mayContain(hash)) return false
    return this.#findFrom(block, hash, source, start, end, sequenceMax, target)
  }

  #locate(source: Uint8Array, start: number, end: number): number {
    const index = this.index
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
      this.blocks.read(block, blockRef, reads.arePlain)
      const size = this.findInBlock(blockRef, hash, source, start, end, sequenceMax, target)
      if (size > 0 && !this.decoder.decompressRecord(target, blockRef.view, size)) throw this.blocks.damagedValue(block)
      if (size >= 0) return true
      block++
    } while (this.#anyContinues && this.index.continuesWith(block, source, start, end))
    return false
  }

  /**
   * Verifies the 64-byte line of the Bloom filter that `hash` selects. A corrupt filter is disabled and reads continue
   * without it, leaving a compaction or file verification to report the corruption.
   */
  #isFilterIntact(hash: number): boolean {
    if (this.#filterChecksums?.isIntact(hash) === false) this.#filterProbes = 0
    return this.#filterProbes !== 0
  }

  /**
   * Like `find`, within one block and without decompressing. Returns -1 if there is no match, 0 if the value is not
   * compressed, and otherwise its uncompressed size.
   */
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
    const baseSequence = baseSequenceOf(bytes, blockStart) + this.#sequenceShift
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

  /** Decodes the record that a cell of the hash index refers to, and returns what `findInBlock` would for a match. */
  decodeIndexed(index: HashIndex, cell: number, target: RecordFields): number {
    const baseSequence = index.baseSequenceAt(cell) + this.#sequenceShift
    return decodeRecord(this.mapping!, index.recordAt(cell), baseSequence, this.#baseStamp, target)
  }

  get decoder(): ValueDecoder {
    this.#decoder ??= new ValueDecoder(this.#sections.dictionary)
    return this.#decoder
  }

  /** Creates a cursor over the table. Cursors bypass the block cache. */
  cursor(pattern: AccessPattern = 'random', guard?: DamageGuard): RecordCursor {
    return new TableCursor(this.contents, pattern, guard)
  }

  /** The parts of the table that cursors use. Throws if the table is closed. */
  get contents(): TableContents {
    if (this.#closed) throw this.#closedError()
    return this.#contents ?? this.#decodeIndex()
  }

  /**
   * Estimates the file bytes that a key range occupies, to within a block at each end. A range that covers all records
   * gives the full file size.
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
    const start = fromStart ? 0 : this.index.approximateOffset(lower)
    const end = toEnd ? this.#file.size : this.index.approximateOffset(upper)
    return Math.max(end - start, 0)
  }

  /** Reads every block, verifying those that are not yet verified. Throws `CorruptionError`. */
  check(): void {
    for (let block = 0; block < this.index.blocks; block++) this.blocks.read(block, this.#blockRef, true)
  }

  /**
   * Marks all mapped blocks as having valid checksums, so that lookups for clients skip the check. Call it only if
   * another reader has verified the blocks since the file was written.
   */
  markVerified(): void {
    this.blocks.markVerified()
  }

  /**
   * Hands over the in-memory index, so that the table's next reader need not rebuild it. This reader must not be used
   * afterwards.
   */
  builtIndex(): BuiltIndex {
    // The index also records which blocks are verified. Clear those flags, so that they do not carry over to the next
    // reader.
    this.distrust()
    return this.#built!
  }

  /** Makes the next read of each block verify it again. */
  distrust(): void {
    this.#blocks?.distrust()
  }

  /**
   * Verifies the entire file, including its checksums and the consistency of all redundant data. Throws
   * `CorruptionError`.
   */
  verify(): { records: number; bytes: number } {
    return verifyTable(this.#file, this.fileNumber, this.index, this.blocks)
  }

  /** Memory used, in bytes, excluding the mapping, the hash index and the block cache. */
  get memoryBytes(): number {
    const { dictionary, filter, index } = this.#sections
    const copied = dictionary.length + index.length + (this.#filterChecksums?.byteLength ?? filter.length)
    return (this.#index?.memoryBytes ?? 0) + copied + (this.#decoder?.bytes.length ?? 0)
  }

  /** Closes the file. Its blocks stay cached until they are evicted or `BlockCache.drop` is called. */
  close(): void {
    this.#closed = true
    if (this.#blocks !== undefined) this.hashIndex = undefined
    this.#file.close()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  #closedError(): CaskadeError {
    return new CaskadeError('CASKADE_CLOSED', `cannot read the table ${this.#file.path}: it is closed`)
  }
}
