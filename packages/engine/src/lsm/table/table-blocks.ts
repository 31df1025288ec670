import { viewOf } from '../../bytes/bytes.js'
import { CorruptionError } from '../../errors.js'
import type { MappedPages, ReadFile } from '../../io/storage.js'
import { unreadableMessage } from '../../io/unreadable.js'
import type { Kernel } from '../../kernel/kernel.js'
import { reads } from '../../plain-reads.js'
import { sleep } from '../../real-timers.js'
import type { BlockCache, CachedBlock } from './block-cache.js'
import { blockOffset, clearFlag, hasFlag, setFlag } from './block-entries.js'
import type { BlockIndex } from './block-index.js'
import { checkBlock } from './block-layout.js'
import type { BlockLoads } from './block-loads.js'
import { type BlockRef, FileWindow } from './block-memory.js'
import { PartChecksum } from './checksum.js'
import { checksumBytes, headerBytes, partBlock } from './table-format.js'

/**
 * A flag beside those of the file, in memory only: this process has checked the mapped block, either after it opened
 * the table or when it wrote it.
 */
const verifiedFlag = 0x80
const readaheadBytes = 256 * 1024
/**
 * A scan asks the system to read ahead only after so many bytes of a table, if this process has had them in memory. The
 * system looks at each page of that range, in each table, and a short scan needs few of them.
 */
const unadvisedBytes = 128 * 1024
/**
 * A mapped table is cold while more than this part of its blocks (a sixteenth) is unread. Below that, prefetching no
 * longer pays: it costs a third of a read.
 */
const coldShift = 4
/** A load of a mapped block looks so often, a millisecond apart, whether the system has read it. */
const pollsMax = 1000
/** After so many looks it asks the disk, because an unreadable block never arrives. */
const pollsBeforeProbe = 20
/** The number of a block in `BlockLoads` is that of its file times this, plus its own. */
const blocksPerTableMax = 2 ** 24

/**
 * How a cursor reads a table. `random`: only the blocks it is asked for. `sequential`, for scans: it reads ahead, and
 * values are only to be had with `copyEntry` or after `decompress`. `once`: the same, and it releases the pages of the mapping
 * behind it. Without that, a compaction would make all of its inputs resident.
 */
export type AccessPattern = 'random' | 'sequential' | 'once'

/** The memory and state of one cursor that reads blocks without the cache. */
export class BlockScratch {
  readonly pattern: AccessPattern
  readonly window: FileWindow
  /** The system has been told to fetch the mapping up to here. */
  advisedTo = 0
  /** The system has been told to drop the mapping up to here. */
  releasedTo = 0
  /** Size of the mapped blocks that the cursor has entered, going forward. */
  enteredBytes = 0

  constructor(pattern: AccessPattern) {
    this.pattern = pattern
    this.window = new FileWindow(pattern === 'random' ? 0 : readaheadBytes)
  }
}

/**
 * The data blocks of an open table. Checks a block's checksum before anything else looks at the block, and its
 * structure before any of its records is used. So damage gets no further than here.
 *
 * A mapped block is verified at each read, except for plain reads (see plain-reads.ts). Its structure is checked once. A
 * block that is read into memory is checked each time it is read from the file. A block that the disk cannot read is damaged.
 */
export class TableBlocks {
  readonly #file: ReadFile
  readonly #fileNumber: number
  readonly #entries: Uint32Array
  readonly #count: number
  #unverifiedCount: number
  readonly #checksum: PartChecksum
  readonly #cache: BlockCache
  readonly #cached: Int32Array
  readonly #mapping: Uint8Array | undefined
  readonly #mappingView: DataView | undefined
  /** `BlockScratch.advisedTo` of the latest scan. The next one often goes on there. */
  #advisedTo = 0
  /** From `beginWarmup` until its end, or until damage is suspected. */
  #isWarming = false

  constructor(file: ReadFile, fileNumber: number, index: BlockIndex, cache: BlockCache) {
    this.#file = file
    this.#fileNumber = fileNumber
    this.#entries = index.entries
    this.#count = index.blocks
    this.#unverifiedCount = index.blocks
    this.#checksum = new PartChecksum(fileNumber)
    this.#cache = cache
    this.#cached = cache.file(fileNumber, index.blocks)
    this.#mapping = file.mapping
    this.#mappingView = file.mapping && viewOf(file.mapping)
  }

  offsetOf(block: number): number {
    return blockOffset(this.#entries, block)
  }

  /**
   * For point reads: the block in place, or through the cache. It is valid until the next read of this table or through
   * the same cache. `isPlain`: a mapped block that was checked before is not verified again.
   */
  read(block: number, blockRef: BlockRef, isPlain: boolean): void {
    if (this.#mapping !== undefined) {
      this.#readInPlace(block, this.#mapping, blockRef, isPlain)
      return
    }
    const content = this.#cache.find(this.#cached, block) ?? this.#fetch(block)
    blockRef.bytes = content.bytes
    blockRef.view = content.view
    blockRef.start = 0
    blockRef.length = content.length
  }

  /** Tells where the block is, without reading it. False: it is not mapped, or not checked yet. */
  peek(block: number, blockRef: BlockRef): boolean {
    if (this.#mapping === undefined || !hasFlag(this.#entries, block, verifiedFlag)) return false
    this.#readInPlace(block, this.#mapping, blockRef, true)
    return true
  }

  /**
   * Call ahead of `read` for a block that may have to come from the disk. Resolves when it is in the cache. Returns
   * `undefined` if there is nothing to wait for: it is in the cache already, or (mapped) the system has been told to
   * fetch it. `read` reports what cannot be read.
   */
  fetch(block: number): Promise<void> | undefined {
    if (this.#mapping !== undefined) {
      if (!hasFlag(this.#entries, block, verifiedFlag))
        this.#file.advise(this.offsetOf(block), this.storedBytes(block), 'will-need')
      return undefined
    }
    return this.#cache.find(this.#cached, block) === undefined ? this.#fetchLater(block) : undefined
  }

  /**
   * `undefined`: `read` does not wait for the disk. Otherwise the block is on its way. `isMemoryShort`: mapped blocks that
   * were read before may have been evicted, and the blocks around this one are not worth their memory.
   */
  load(block: number, loads: BlockLoads, isMemoryShort: boolean): Promise<void> | undefined {
    const isMapped = this.#mapping !== undefined
    // The warm-up evicts small pages, and reads the blocks around this one anyway.
    const mayBeEvicted = isMemoryShort || (this.#isWarming && this.#unverifiedCount > 0)
    if (isMapped ? !mayBeEvicted && hasFlag(this.#entries, block, verifiedFlag) : this.#cache.has(this.#cached, block))
      return undefined
    const number = this.#fileNumber * blocksPerTableMax + block
    const pending = loads.pending(number)
    if (pending !== undefined) return pending
    if (!isMapped) return this.#fetchNow(block) ? undefined : loads.begin(number, () => this.#fetchLater(block))
    if (this.#isResident(block)) return undefined
    // As a page fault would: a store that fits into the memory gets there in few reads.
    const around = mayBeEvicted ? 0 : readaheadBytes / 2
    const from = Math.max(0, this.offsetOf(block) - around)
    this.#file.advise(from, this.offsetOf(block + 1) + around - from, 'will-need')
    return loads.begin(number, () => this.#untilResident(block))
  }

  /** Whether reads trust this mapped block although it is no longer in memory. */
  isEvicted(block: number): boolean {
    return (
      this.#mapping !== undefined &&
      !this.#isWarming &&
      hasFlag(this.#entries, block, verifiedFlag) &&
      !this.#isResident(block)
    )
  }

  #isResident(block: number): boolean {
    return this.#file.isResident?.(this.offsetOf(block), this.storedBytes(block) + checksumBytes) ?? true
  }

  async #untilResident(block: number): Promise<void> {
    for (let polls = 0; polls < pollsMax && !this.#isResident(block); polls++) {
      const length = this.storedBytes(block) + checksumBytes
      if (polls === pollsBeforeProbe && (await this.#file.isReadableLater?.(this.offsetOf(block), length)) === false)
        throw this.damaged(block, unreadableMessage)
      await sleep(1)
    }
  }

  /** Brings a block from the page cache into the cache. False: it is not there. */
  #fetchNow(block: number): boolean {
    if (this.#file.readNow === undefined) return true
    const length = this.storedBytes(block)
    const content = this.#cache.reserve(length + checksumBytes)
    try {
      if (!this.#file.readNow(content.bytes, 0, length + checksumBytes, this.offsetOf(block))) return false
    } catch (error) {
      throw this.#readError(block, error)
    }
    this.#verifyAndCache(block, content)
    return true
  }

  #verifyAndCache(block: number, content: CachedBlock): void {
    this.#verify(block, content.bytes, 0)
    this.#checkStructure(block, content.bytes, 0, this.storedBytes(block))
    this.#cache.insert(this.#cached, block, content)
  }

  /**
   * Whether reads may often wait for the disk: blocks are not mapped, or this process has not read many of them yet.
   */
  get anyCold(): boolean {
    return this.#mapping === undefined || this.#unverifiedCount > this.#count >>> coldShift
  }

  get mapped(): boolean {
    return this.#mapping !== undefined
  }

  /**
   * For cursors: the block in place, or in the memory of `scratch`. It is valid until the next read with the same
   * scratch.
   */
  readUncached(block: number, blockRef: BlockRef, scratch: BlockScratch, backward: boolean): void {
    if (this.#mapping !== undefined) {
      if (scratch.pattern !== 'random' && !backward) this.#advise(block, scratch)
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
   * Copies the blocks from `first` up to `end` into the kernel's memory, and checks them there. Returns the first damaged
   * one, or `end`; or `first` if the disk cannot read them all.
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

  /** Plain reads skip the check of mapped blocks. Call it if another reader of this process has checked them. */
  markVerified(): void {
    if (this.#mapping === undefined) return
    for (let block = 0; block < this.#count; block++) setFlag(this.#entries, block, verifiedFlag)
    this.#unverifiedCount = 0
  }

  /** Returns the pages for another thread to load. */
  beginWarmup(): MappedPages | undefined {
    this.#isWarming = true
    return this.#file.pages
  }

  /** `isIntact`: all blocks were loaded and checked. Damage that was found since `beginWarmup` overrides that. */
  endWarmup(isIntact: boolean): void {
    if (isIntact && this.#isWarming) {
      if (this.#unverifiedCount > 0) this.markVerified()
      this.#file.setLoaded?.(true)
    }
    this.#isWarming = false
  }

  /** Makes the next read of each block check it again. */
  distrust(): void {
    this.#isWarming = false
    this.#file.setLoaded?.(false)
    for (let block = 0; block < this.#count; block++) clearFlag(this.#entries, block, verifiedFlag)
    this.#unverifiedCount = this.#count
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

  /** The error to throw if the read of a block from its file has failed. */
  #readError(block: number, error: unknown): unknown {
    return error instanceof CorruptionError ? this.damaged(block, unreadableMessage) : error
  }

  async #fetchLater(block: number): Promise<void> {
    const length = this.storedBytes(block)
    const content = this.#cache.reserve(length + checksumBytes)
    await this.#file.readLater(content.bytes, 0, length + checksumBytes, this.offsetOf(block))
    this.#verifyAndCache(block, content)
  }

  /** The checksum is cached with the block, though nothing uses it again. */
  #fetch(block: number): CachedBlock {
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
    const start = this.offsetOf(block)
    const length = this.offsetOf(block + 1) - start
    try {
      return window.load(this.#file, start, length, headerBytes, this.offsetOf(this.#count), backward)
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

  #advise(block: number, scratch: BlockScratch): void {
    const isShort = scratch.enteredBytes < unadvisedBytes && scratch.pattern === 'sequential'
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
    this.#isWarming = false
    // Plain reads must no longer trust it either.
    if (hasFlag(this.#entries, block, verifiedFlag)) this.#unverifiedCount++
    clearFlag(this.#entries, block, verifiedFlag)
    const error = new CorruptionError(this.#file.path, this.offsetOf(block), reason)
    this.#cache.onDamage?.(error)
    return error
  }
}
