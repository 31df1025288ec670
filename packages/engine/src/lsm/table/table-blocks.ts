import { viewOf } from '../../bytes/bytes.js'
import { CorruptionError } from '../../errors/errors.js'
import type { MappedPages, ReadFile } from '../../io/storage.js'
import { unreadableMessage } from '../../io/unreadable.js'
import type { Kernel } from '../../kernel/kernel.js'
import { diskReads, throwMiss } from '../../store-parts/disk-miss.js'
import { reads } from '../../store-parts/plain-reads.js'
import type { ScanLoads } from '../scan-loads.js'
import type { BlockCache, CachedBlock } from './block-cache.js'
import { blockOffset, clearFlag, hasFlag, setFlag } from './block-entries.js'
import type { BlockIndex } from './block-index.js'
import { checkBlock } from './block-layout.js'
import type { BlockLoads } from './block-loads.js'
import { type BlockRef, FileWindow } from './block-memory.js'
import { PartChecksum } from './checksum.js'
import type { HashIndex } from './hash-index.js'
import { covers, type FileRange, firstReadaheadBytes, Readahead, readaheadBytes } from './readahead.js'
import { checksumBytes, headerBytes, partBlock } from './table-format.js'

/**
 * An in-memory block flag, stored beside the flags from the file. It means that this process has verified the mapped
 * block, either after opening the table or after writing it.
 */
const verifiedFlag = 0x80
/**
 * While a scan reads blocks whose checksums were verified earlier, it requests no readahead for its first this many
 * bytes of a table. Each request makes the OS check every page in the range, which is wasteful for a short scan over
 * many tables.
 */
const readaheadAfterBytes = 128 * 1024
/**
 * A mapped table counts as cold, meaning that reads may wait for the disk, while more than a sixteenth of its blocks
 * have never been read by this process. With fewer such blocks, loading blocks ahead of each lookup is not worthwhile,
 * since that costs a third as much as the lookup itself.
 */
const coldShift = 4
/**
 * With random access advised, a page fault reads one page. A blocking read therefore first requests its entire block if
 * that is new to the process, or larger than this.
 */
const unrequestedBytesMax = 64 * 1024
/** Replaces `readaheadAfterBytes` while random access is advised. */
const randomReadaheadAfterBytes = 16 * 1024
/** A block's id in `BlockLoads` is `fileNumber * blocksPerTableMax + block`. */
const blocksPerTableMax = 2 ** 24

/**
 * How a cursor reads a table:
 * - `random`: reads only the requested blocks, and decompresses each value immediately.
 * - `sequential`: for scans. Reads ahead, and leaves values compressed until `copyEntry` or `decompress`.
 * - `once`: like `sequential`, but also releases mapped pages behind the cursor, so that a compaction does not make all
 *   its inputs resident.
 */
export type AccessPattern = 'random' | 'sequential' | 'once'

/** The read buffer and readahead state of one cursor, which bypasses the block cache. */
export class BlockScratch {
  readonly pattern: AccessPattern
  readonly readahead: Readahead
  readonly window: FileWindow
  /** Whether the cursor calls `loadAhead`, so that it needs no other readahead of the mapping. */
  isLoadedAhead = false
  /** File offset up to which readahead of the mapping has been requested. */
  advisedTo = 0
  /** File offset up to which the mapping's pages have been released. */
  releasedTo = 0
  /** Total size of the mapped blocks that the cursor has entered. */
  enteredBytes = 0

  constructor(pattern: AccessPattern) {
    this.pattern = pattern
    this.readahead = new Readahead(pattern === 'random' ? 0 : pattern === 'once' ? readaheadBytes : firstReadaheadBytes)
    this.window = new FileWindow(this.readahead)
  }
}

/**
 * Reads and verifies the data blocks of an open table, either from its mapping or from the file. `TableReader` owns it,
 * and cursors, compactions and `Warmup` use it too.
 *
 * A block's checksum and structure are both checked before any of its records is used. A mapped block's structure is
 * checked once, and its checksum on every read, except that lookups for clients (see plain-reads.ts) trust an earlier
 * check. An unmapped block is checked each time it is read from the file. A block that the disk cannot read counts as
 * corrupt.
 */
export class TableBlocks {
  /** The table's hash index. While there is one, all blocks count as verified, so any suspected corruption drops it. */
  hashIndex: HashIndex | undefined
  readonly #file: ReadFile
  readonly #fileNumber: number
  readonly #entries: Uint32Array
  readonly #count: number
  /** The part of the file that holds the blocks. */
  readonly #bounds: FileRange
  #unverifiedCount: number
  readonly #checksum: PartChecksum
  readonly #cache: BlockCache
  readonly #cached: Int32Array
  readonly #mapping: Uint8Array | undefined
  readonly #mappingView: DataView | undefined
  /**
   * File offset up to which the latest scan has requested readahead. The next scan often resumes there, and can reuse
   * that readahead.
   */
  #advisedTo = 0
  /**
   * Whether a background thread is prefaulting and verifying the table (`Warmup`). Any suspected corruption clears the
   * flag, so that the thread's result does not mark the blocks as verified.
   */
  #isWarming = false
  #isRandom = false
  /** The block that `load` last found in memory, whose pages need not be requested. */
  #residentBlock = -1

  constructor(file: ReadFile, fileNumber: number, index: BlockIndex, cache: BlockCache) {
    this.#file = file
    this.#fileNumber = fileNumber
    this.#entries = index.entries
    this.#count = index.blocks
    this.#bounds = { from: headerBytes, to: this.offsetOf(index.blocks) }
    this.#unverifiedCount = index.blocks
    this.#checksum = new PartChecksum(fileNumber)
    this.#cache = cache
    this.#cached = file.mapping === undefined ? cache.file(fileNumber, index.blocks) : new Int32Array(0)
    this.#mapping = file.mapping
    this.#mappingView = file.mapping && viewOf(file.mapping)
  }

  offsetOf(block: number): number {
    return blockOffset(this.#entries, block)
  }

  /**
   * Points `blockRef` at a block for a point read, either in the mapping or in the block cache. `blockRef` stays valid
   * until the next read of any table that shares the cache. Pass `isPlain` if the result is only returned to a client:
   * a mapped block that was verified earlier is then not verified again. A non-blocking read may throw a `DiskMiss`.
   */
  read(block: number, blockRef: BlockRef, isPlain: boolean): void {
    if (this.#mapping !== undefined) {
      if (!diskReads.mayBlock) this.#requireResident(block)
      else if (this.#isRandom) this.#requestBlock(block)
      this.#readInPlace(block, this.#mapping, blockRef, isPlain)
      return
    }
    const content = this.#cache.find(this.#cached, block) ?? this.#fetch(block)
    blockRef.bytes = content.bytes
    blockRef.view = content.view
    blockRef.start = 0
    blockRef.length = content.length
  }

  /**
   * Points `blockRef` at a block without touching its bytes. Returns false if the block is not mapped or not yet
   * verified.
   */
  peek(block: number, blockRef: BlockRef): boolean {
    if (this.#mapping === undefined || !hasFlag(this.#entries, block, verifiedFlag)) return false
    this.#readInPlace(block, this.#mapping, blockRef, true)
    return true
  }

  /**
   * Starts loading a block if `read` would have to wait for the disk, and returns a promise for that load. Returns
   * `undefined` if there is nothing to wait for.
   *
   * Pass `isMemoryShort` under memory pressure. A mapped block that was read before is then not assumed to be in
   * memory, and neighbouring blocks are not read ahead.
   */
  load(block: number, loads: BlockLoads, isMemoryShort: boolean): Promise<void> | undefined {
    const isMapped = this.#mapping !== undefined
    // Treat background prefaulting of the table (`Warmup`) like memory pressure. It may evict this block, because it
    // replaces small pages with huge pages. It also makes readahead unnecessary, because it reads the entire table
    // anyway.
    const mayBeEvicted = isMemoryShort || (this.#isWarming && this.#unverifiedCount > 0)
    if (isMapped ? !mayBeEvicted && hasFlag(this.#entries, block, verifiedFlag) : this.#cache.has(this.#cached, block))
      return undefined
    const number = this.#fileNumber * blocksPerTableMax + block
    const pending = loads.pending(number)
    if (pending !== undefined) return pending
    if (!isMapped) {
      const needsNoLoad = this.#file.readNow === undefined || this.#fetchIfResident(block) !== undefined
      return needsNoLoad ? undefined : loads.begin(number, () => this.#fetchAsync(block))
    }
    if (this.#isResident(block)) {
      this.#residentBlock = block
      return undefined
    }
    // Also read the neighbouring blocks, as the kernel does on a page fault. A store that fits in memory is then loaded
    // with few disk reads.
    const around = mayBeEvicted ? 0 : readaheadBytes / 2
    const from = Math.max(0, this.offsetOf(block) - around)
    this.#file.advise(from, this.offsetOf(block + 1) + around - from, 'will-need')
    return loads.begin(number, async () => {
      // The block has often arrived while its load was queued.
      if (!this.#isResident(block)) await this.#loadMapped(block, false)
    })
  }

  /** Whether a mapped block is marked as verified, and so assumed to be resident, but has been evicted from memory. */
  isEvicted(block: number): boolean {
    return (
      this.#mapping !== undefined &&
      !this.#isWarming &&
      hasFlag(this.#entries, block, verifiedFlag) &&
      !this.#isResident(block)
    )
  }

  #isResident(block: number): boolean {
    return this.#file.residency?.isResident(this.offsetOf(block), this.storedBytes(block) + checksumBytes) ?? true
  }

  /** Loads a mapped block. An unreadable one loses its verified flag, so that no read touches it and raises SIGBUS. */
  async #loadMapped(block: number, mayReadAround: boolean): Promise<void> {
    const length = this.storedBytes(block) + checksumBytes
    if (!(await this.#file.residency!.load(this.offsetOf(block), length, mayReadAround)))
      throw this.damaged(block, unreadableMessage)
  }

  /** Throws a `DiskMiss` if a mapped block is not in memory. */
  #requireResident(block: number): void {
    const isVerified = hasFlag(this.#entries, block, verifiedFlag)
    if ((isVerified && !diskReads.checksLoaded && !this.#isWarming) || this.#isResident(block)) return
    this.#throwMiss(block, isVerified && !this.#isWarming)
  }

  #throwMiss(block: number, wasEvicted: boolean): void {
    throwMiss(this.#file.path, this.offsetOf(block), this.storedBytes(block), wasEvicted, (mayReadAround) =>
      this.#mapping === undefined
        ? this.#fetchAsync(block)
        : this.#loadMapped(block, mayReadAround && !this.#isWarming),
    )
  }

  /** Turns the kernel's readahead off, or on again for a mapped table. Without it, scans request their own. */
  setRandom(isRandom: boolean): void {
    if (isRandom === this.#isRandom) return
    this.#isRandom = isRandom
    this.#file.advise(0, this.#file.size, isRandom ? 'random' : 'normal')
  }

  /** Requests all pages of a block at once, before a blocking read that would fault them in one by one. */
  #requestBlock(block: number): void {
    if (block === this.#residentBlock) return
    const length = this.storedBytes(block) + checksumBytes
    if (length > unrequestedBytesMax || !hasFlag(this.#entries, block, verifiedFlag))
      this.#file.advise(this.offsetOf(block), length, 'will-need')
  }

  /** Makes sure that a cursor can later enter the blocks `first` to `last` without waiting for the disk. */
  loadAhead(first: number, last: number, scratch: BlockScratch, loads: ScanLoads): void {
    const file = this.#file
    const from = this.offsetOf(first)
    const to = this.offsetOf(last + 1)
    if (this.#mapping === undefined) {
      const loading = scratch.window.loadNext(file, from, to, this.#bounds, loads.backward)
      if (loading !== undefined) loads.add(loading)
      return
    }
    const { residency } = file
    const { readahead } = scratch
    if (residency === undefined) return
    scratch.isLoadedAhead = true
    if (covers(readahead, from, to)) return
    let wasLoaded = !this.#isWarming
    for (let block = first; block <= last; block++) wasLoaded &&= hasFlag(this.#entries, block, verifiedFlag)
    if (wasLoaded && !loads.evictions.shouldCheck()) return
    readahead.advance(from, to, this.#bounds, loads.backward)
    if (!residency.isResident(readahead.from, readahead.to - readahead.from)) {
      if (wasLoaded && !residency.isResident(from, to - from)) loads.evictions.recordEviction()
      loads.add(residency.load(readahead.from, readahead.to - readahead.from, false))
    }
    readahead.requestFollowing(file)
  }

  /**
   * Copies a block from the OS page cache into the block cache without blocking. Returns `undefined` if that would
   * need a disk read.
   */
  #fetchIfResident(block: number): CachedBlock | undefined {
    if (this.#file.readNow === undefined) return undefined
    const length = this.storedBytes(block)
    const content = this.#cache.reserve(length + checksumBytes)
    try {
      if (!this.#file.readNow(content.bytes, 0, length + checksumBytes, this.offsetOf(block))) return undefined
    } catch (error) {
      throw this.#readError(block, error)
    }
    this.#verifyAndCache(block, content)
    return content
  }

  #verifyAndCache(block: number, content: CachedBlock): void {
    this.#verify(block, content.bytes, 0)
    this.#checkStructure(block, content.bytes, 0, this.storedBytes(block))
    this.#cache.insert(this.#cached, block, content)
  }

  /**
   * Whether reads may often wait for the disk. That is the case if the table is not mapped, or if many of its blocks
   * have never been read by this process.
   */
  get anyCold(): boolean {
    return this.#mapping === undefined || this.#unverifiedCount > this.#count >>> coldShift
  }

  get isWarming(): boolean {
    return this.#isWarming
  }

  /**
   * Points `blockRef` at a block for a cursor, either in the mapping or in the buffer of `scratch`. It stays valid
   * until the next read with the same `scratch`.
   */
  readUncached(block: number, blockRef: BlockRef, scratch: BlockScratch, backward: boolean): void {
    if (this.#mapping !== undefined) {
      if (!scratch.isLoadedAhead) this.#readAhead(block, scratch, backward)
      this.#readInPlace(block, this.#mapping, blockRef, reads.arePlain && scratch.pattern === 'random')
      return
    }
    const { window } = scratch
    const start = this.#load(block, window, backward)
    this.#verify(block, window.memory.bytes, start)
    blockRef.bytes = window.memory.bytes
    blockRef.view = window.memory.view
    blockRef.start = start
    blockRef.length = this.storedBytes(block)
    this.#checkStructure(block, blockRef.bytes, start, blockRef.length)
  }

  /**
   * Copies blocks `[first, end)` to address `at` of the WebAssembly kernel, and verifies them there. Returns the first
   * corrupt block, or `end` if all are intact. If the disk read fails, it returns `first`.
   */
  copyToKernel(first: number, end: number, kernel: Kernel, at: number, scratch: BlockScratch): number {
    const { bytes, view, code } = kernel
    const from = this.offsetOf(first)
    if (this.#mapping !== undefined && scratch.pattern !== 'random') this.#advise(first, scratch)
    try {
      this.#file.read(bytes, at, this.offsetOf(end) - from, from)
    } catch (error) {
      if (error instanceof CorruptionError) return first
      throw error
    }
    for (let block = first; block < end; block++) {
      const offset = this.offsetOf(block)
      const start = at + offset - from
      const length = this.storedBytes(block)
      if (
        this.#file.isForged?.(offset, length + checksumBytes) === true ||
        code.crc32(start, length, this.#checksum.begin(partBlock, offset)) !== view.getInt32(start + length, true) ||
        code.isWellFormed(start, length) === 0
      )
        return block
    }
    return end
  }

  /** Size of the block without its checksum. */
  storedBytes(block: number): number {
    return blockOffset(this.#entries, block + 1) - blockOffset(this.#entries, block) - checksumBytes
  }

  /**
   * Marks all mapped blocks as verified, so that lookups whose result is only returned to a client skip the checksum
   * check. Call it only if another reader in this process has verified the blocks.
   */
  markVerified(): void {
    if (this.#mapping === undefined) return
    for (let block = 0; block < this.#count; block++) setFlag(this.#entries, block, verifiedFlag)
    this.#unverifiedCount = 0
  }

  /**
   * Marks the start of a warm-up, in which another thread prefaults and verifies the table. Returns the mapped pages
   * for that thread to load.
   */
  beginWarmup(): MappedPages | undefined {
    this.#isWarming = true
    return this.#file.pages
  }

  /**
   * Ends the background prefaulting of the table. If `isIntact`, all blocks are marked as loaded and verified, unless
   * corruption was found since `beginWarmup`.
   */
  endWarmup(isIntact: boolean): void {
    if (isIntact && this.#isWarming) {
      if (this.#unverifiedCount > 0) this.markVerified()
      this.#file.setLoaded?.(true)
    }
    this.#isWarming = false
  }

  /** Clears all verified flags, so that each block is verified again on its next read. */
  distrust(): void {
    this.#suspect()
    this.#file.setLoaded?.(false)
    for (let block = 0; block < this.#count; block++) clearFlag(this.#entries, block, verifiedFlag)
    this.#unverifiedCount = this.#count
  }

  /** Drops everything that relies on an earlier verification of the table. */
  #suspect(): void {
    this.#isWarming = false
    this.hashIndex = undefined
    this.#cache.distrusts++
    this.#cache.onDistrust?.()
  }

  #readInPlace(block: number, mapping: Uint8Array, blockRef: BlockRef, isPlain: boolean): void {
    const start = blockOffset(this.#entries, block)
    if (!isPlain || !hasFlag(this.#entries, block, verifiedFlag)) this.#checkInPlace(block, mapping, start)
    blockRef.bytes = mapping
    blockRef.view = this.#mappingView!
    blockRef.start = start
    blockRef.length = this.storedBytes(block)
  }

  #checkInPlace(block: number, mapping: Uint8Array, start: number): void {
    const length = this.storedBytes(block)
    if (this.#file.isReadable?.(start, length + checksumBytes) === false) throw this.damaged(block, unreadableMessage)
    this.#verify(block, mapping, start)
    this.#checkStructure(block, mapping, start, length)
  }

  /**
   * Converts a failed file read into the error to throw. An unreadable sector is reported as corruption of the block.
   */
  #readError(block: number, error: unknown): unknown {
    return error instanceof CorruptionError ? this.damaged(block, unreadableMessage) : error
  }

  async #fetchAsync(block: number): Promise<void> {
    const length = this.storedBytes(block)
    const content = this.#cache.reserve(length + checksumBytes)
    await this.#file.readLater(content.bytes, 0, length + checksumBytes, this.offsetOf(block))
    this.#verifyAndCache(block, content)
  }

  /**
   * Reads a block synchronously, verifies it and caches it. The cached buffer includes the block's trailing checksum,
   * which is not used again.
   */
  #fetch(block: number): CachedBlock {
    if (!diskReads.mayBlock) {
      const resident = this.#fetchIfResident(block)
      if (resident !== undefined) return resident
      this.#throwMiss(block, false)
    }
    const length = this.storedBytes(block)
    const content = this.#cache.reserve(length + checksumBytes)
    try {
      this.#file.read(content.bytes, 0, length + checksumBytes, this.offsetOf(block))
    } catch (error) {
      throw this.#readError(block, error)
    }
    this.#verifyAndCache(block, content)
    return content
  }

  #load(block: number, window: FileWindow, backward: boolean): number {
    try {
      return window.load(this.#file, this.offsetOf(block), this.offsetOf(block + 1), this.#bounds, backward)
    } catch (error) {
      throw this.#readError(block, error)
    }
  }

  #verify(block: number, bytes: Uint8Array, start: number): void {
    const offset = this.offsetOf(block)
    const end = start + this.storedBytes(block)
    const expected = (bytes[end]! | (bytes[end + 1]! << 8) | (bytes[end + 2]! << 16) | (bytes[end + 3]! << 24)) >>> 0
    const isForged = this.#file.isForged?.(offset, end - start + checksumBytes) === true
    if (isForged || this.#checksum.of(partBlock, offset, bytes.subarray(start, end)) !== expected) {
      throw this.damaged(block, 'the block does not match its checksum')
    }
  }

  #checkStructure(block: number, bytes: Uint8Array, start: number, length: number): void {
    if (hasFlag(this.#entries, block, verifiedFlag)) return
    const problem = checkBlock(bytes, start, length)
    if (problem !== undefined) throw this.damaged(block, problem)
    if (this.#mapping === undefined) return
    setFlag(this.#entries, block, verifiedFlag)
    this.#unverifiedCount--
  }

  /** Requests the pages of the mapping that a cursor is about to read with blocking page faults. */
  #readAhead(block: number, scratch: BlockScratch, backward: boolean): void {
    if (!this.#isRandom) {
      if (scratch.pattern !== 'random' && !backward) this.#advise(block, scratch)
    } else if (scratch.pattern === 'random') this.#requestBlock(block)
    else {
      const { readahead } = scratch
      const from = this.offsetOf(block)
      const to = this.offsetOf(block + 1)
      scratch.enteredBytes += to - from
      const isShort = scratch.enteredBytes <= randomReadaheadAfterBytes && hasFlag(this.#entries, block, verifiedFlag)
      if (isShort || covers(readahead, from, to)) return
      readahead.advance(from, to, this.#bounds, backward)
      this.#file.advise(readahead.from, readahead.to - readahead.from, 'will-need')
      readahead.requestFollowing(this.#file)
    }
  }

  #advise(block: number, scratch: BlockScratch): void {
    const isShort = scratch.enteredBytes < readaheadAfterBytes && scratch.pattern === 'sequential'
    scratch.enteredBytes += this.storedBytes(block)
    if (isShort && hasFlag(this.#entries, block, verifiedFlag)) return
    const offset = this.offsetOf(block)
    if (scratch.advisedTo === 0) scratch.advisedTo = this.#advisedTo
    if (offset < scratch.advisedTo && offset >= scratch.advisedTo - 2 * readaheadBytes) return
    this.#file.advise(offset, 2 * readaheadBytes, 'will-need')
    scratch.advisedTo = offset + 2 * readaheadBytes
    this.#advisedTo = scratch.advisedTo
    if (scratch.pattern !== 'once') return
    this.#file.advise(scratch.releasedTo, offset - scratch.releasedTo, 'dont-need')
    scratch.releasedTo = offset
  }

  damagedValue(block: number): CorruptionError {
    return this.damaged(block, 'a compressed value is malformed')
  }

  damaged(block: number, reason: string): CorruptionError {
    this.#suspect()
    // Mark the corrupt block as unverified. Otherwise lookups for clients, which trust an earlier verification, would
    // keep reading it without checking its checksum.
    if (hasFlag(this.#entries, block, verifiedFlag)) this.#unverifiedCount++
    clearFlag(this.#entries, block, verifiedFlag)
    const error = new CorruptionError(this.#file.path, this.offsetOf(block), reason)
    this.#cache.onDamage?.(error)
    return error
  }
}
