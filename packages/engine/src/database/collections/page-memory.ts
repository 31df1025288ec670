import { viewOf } from '../../bytes/bytes.js'
import { LimitError } from '../../errors/errors.js'
import { entryParts, firstWordOf, readEntry } from './collection-format.js'

/*
 * All pages live in one byte array, and a page is identified by the address (offset) of its bytes, so V8's garbage
 * collector never sees them. The array is a sequence of blocks. Each block has a header of eight 32-bit words, then a
 * page, then spare capacity.
 */

const headerBytes = 32
// Offsets of the block header's fields, in words relative to the page's address.
const sizeAt = -8
const lengthAt = -7
/**
 * Header field: the id (generation) of the cached collection that the page belongs to, or 0 if the page is not in the
 * cache's hash table.
 */
const generationAt = -6
const numberAt = -5
/** Header field: address of the next page in the same hash table chain. */
const nextAt = -4
/**
 * Header field: sequence number (`#round`) of the last command that used the page. Clock (second-chance) eviction
 * resets it to 0 when its hand passes the page.
 */
const usedAt = -3
/** Header field: whether the page is pinned in the lowest bit, and its `pageState` in the others. */
const pinnedAt = -2
/** Header field: number of entries in the page's search index, or 0 if the page has no index. */
const indexedAt = -1

/**
 * How a cached page is stored. `plain` and `rewritten` pages have no redo record, but the latter were written while they
 * were cached, so they will probably change again.
 */
export const pageState = { plain: 0, rewritten: 2, redone: 4 } as const

/**
 * Default capacity of the memory block that holds a cached page, in bytes. A 1 KiB page can grow slightly past its
 * split threshold without moving to a larger block.
 */
export const defaultPageCapacity = 1120
const pooledBlocksMax = 64
/** Maximum number of recently used pages that the clock hand spares during one allocation. */
const secondChancesMax = 64
const bytesMin = 8192
export const pageMemoryBytesMax: number = 2 ** 31 - 64

const blockBytes = (capacity: number): number => (capacity + headerBytes + 63) & -64

/**
 * Arena that holds the pages of a `PageCache`, with clock (second-chance) eviction. A hash table finds a page by its
 * page number and the id of its cached collection (*generation*). `Pages` and the tree cursors read and modify the
 * bytes in place.
 *
 * A page is never evicted while it is pinned, or until the command that last used it has ended (`endRound`). If nothing
 * can be evicted, the arena grows. Addresses then stay valid, but `bytes`, `view` and `words` are replaced.
 */
export class PageMemory {
  bytes: Uint8Array
  view: DataView
  words: Int32Array
  /** Total size of the memory blocks whose pages are entered in the cache's hash table, in bytes. */
  usedBytes = 0
  evictions = 0
  hasGrown = false
  /** Stores the result of `prefetch`, so that the compiler cannot eliminate its reads. */
  touched = 0
  #chains: Int32Array
  #clockHand = headerBytes
  #round = 1
  /** Total size of the memory blocks that the running command has used, in bytes. */
  #roundBytes = 0
  /**
   * Recently freed blocks of the default size. They are reused first, because they are probably still in the CPU cache.
   */
  readonly #pooledBlocks: number[] = []

  constructor(bytes = 0) {
    this.bytes = new Uint8Array(Math.max(bytesMin, Math.min(bytes, pageMemoryBytesMax) & -64))
    this.view = viewOf(this.bytes)
    this.words = new Int32Array(this.bytes.buffer)
    this.#chains = chainsFor(this.bytes.length)
    this.#clear(headerBytes, this.bytes.length)
  }

  /**
   * Ends a round, which spans one command. Unpinned pages become evictable, so their addresses must not be used
   * afterwards.
   */
  endRound(): void {
    this.#round = (this.#round & 0xfff_ffff) + 1
    this.#roundBytes = 0
  }

  /** Whether the running command has used over a quarter of the arena. A scan should then stop caching its pages. */
  get isUnderPressure(): boolean {
    return this.#roundBytes > this.bytes.length >> 2
  }

  lengthOf(page: number): number {
    return this.words[(page >> 2) + lengthAt]!
  }

  /**
   * Sets a page's length, which must fit into the memory allocated for the page, and discards the page's search index.
   */
  setLength(page: number, length: number): void {
    this.words[(page >> 2) + lengthAt] = length
    this.words[(page >> 2) + indexedAt] = 0
  }

  isPinned(page: number): boolean {
    return (this.words[(page >> 2) + pinnedAt]! & 1) !== 0
  }

  setPinned(page: number, isPinned: boolean): void {
    this.words[(page >> 2) + pinnedAt] = this.stateOf(page) | (isPinned ? 1 : 0)
  }

  stateOf(page: number): number {
    return this.words[(page >> 2) + pinnedAt]! & ~1
  }

  /** Sets the `pageState` of a page that equals its stored form, and unpins it. */
  setStored(page: number, state: number): void {
    this.words[(page >> 2) + pinnedAt] = state
  }

  /**
   * Returns a page's address, and protects the page from eviction until the running command ends. Returns 0 if the page
   * is not cached.
   */
  find(generation: number, number: number): number {
    const { words } = this
    const page = this.peek(generation, number)
    if (page !== 0 && words[(page >> 2) + usedAt] !== this.#round) {
      words[(page >> 2) + usedAt] = this.#round
      this.#roundBytes += words[(page >> 2) + sizeAt]!
    }
    return page
  }

  /** Like `find`, but does not mark the page as used, so the page may be evicted as soon as another is added. */
  peek(generation: number, number: number): number {
    const { words } = this
    let page = this.#chains[this.#chainOf(generation, number)]!
    while (
      page !== 0 &&
      (words[(page >> 2) + numberAt] !== (number | 0) || words[(page >> 2) + generationAt] !== generation)
    )
      page = words[(page >> 2) + nextAt]!
    return page
  }

  /**
   * Touches the cache lines of the first page in this page's hash chain, which is probably the page itself. The CPU
   * then overlaps the cache misses instead of taking them one by one.
   */
  prefetch(generation: number, number: number): void {
    const { words } = this
    const at = this.#chains[this.#chainOf(generation, number)]! >> 2
    if (at + 256 > words.length) return
    let sum = 0
    for (let line = 0; line < 208; line += 16) sum |= words[at + line]!
    this.touched = sum & 1
  }

  /**
   * Allocates an empty page and returns its address. `generation` is the cache's id for the page's collection. If it is
   * 0, the page is not entered in the hash table, so lookups cannot find it.
   */
  add(generation: number, number: number, capacity: number): number {
    const size = blockBytes(capacity)
    const page = (capacity === defaultPageCapacity && this.#pooledBlocks.pop()) || this.#allocate(size)
    this.#clear(page, size)
    this.words[(page >> 2) + usedAt] = this.#round
    this.#roundBytes += size
    if (generation !== 0) this.#link(page, generation, number)
    return page
  }

  free(page: number): void {
    const size = this.words[(page >> 2) + sizeAt]!
    if (this.words[(page >> 2) + generationAt] !== 0) this.#unlink(page)
    const isPooled = size === defaultPageCapacity + headerBytes && this.#pooledBlocks.length < pooledBlocksMax
    this.words[(page >> 2) + usedAt] = 0
    this.setPinned(page, isPooled)
    if (isPooled) this.#pooledBlocks.push(page)
    else if (page + size === this.#clockHand) this.#clockHand = page
  }

  /**
   * Ensures that a page can hold `capacity` bytes, moving it to a larger block if necessary. Returns the page's
   * address.
   */
  withCapacity(page: number, capacity: number): number {
    return capacity + headerBytes <= this.words[(page >> 2) + sizeAt]! ? page : this.#move(page, capacity)
  }

  #move(page: number, capacity: number): number {
    const length = this.lengthOf(page)
    const word = page >> 2
    const moved = this.add(
      this.words[word + generationAt]!,
      this.words[word + numberAt]!,
      capacity + Math.min(capacity >> 2, 4096),
    )
    this.bytes.copyWithin(moved, page, page + length)
    this.setLength(moved, length)
    this.words[(moved >> 2) + pinnedAt] = this.words[word + pinnedAt]!
    this.free(page)
    return moved
  }

  // Search index. An inner page keeps an index for binary search in its block's spare capacity.

  /** Builds a page's search index if it has none. Returns the page's address, which changes if the page had to move. */
  withIndex(page: number): number {
    return this.words[(page >> 2) + indexedAt] === 0 ? this.#addIndex(page) : page
  }

  #addIndex(address: number): number {
    const length = this.lengthOf(address)
    let count = 0
    for (let at = address; at < address + length; count++) at = readEntry(this.bytes, at)
    const page = this.withCapacity(address, length + 8 * count + 3)
    for (let i = 0, at = page, index = this.indexOf(page); i < count; i++) {
      at = readEntry(this.bytes, at)
      this.words[index + 2 * i] = firstWordOf(this.bytes, entryParts.keyStart, entryParts.keyEnd)
      this.words[index + 2 * i + 1] = at - page
    }
    this.words[(page >> 2) + indexedAt] = count
    return page
  }

  /**
   * Returns the offset in `words` of the array that a B-tree page uses for binary search. The array has two 32-bit
   * words per entry: the first four bytes of the entry's key (`firstWordOf`), and the entry's end offset in the page.
   */
  indexOf(page: number): number {
    return (page + this.lengthOf(page) + 3) >> 2
  }

  entriesOf(page: number): number {
    return this.words[(page >> 2) + indexedAt]!
  }

  // Block allocation, eviction and hash table maintenance

  #clear(page: number, size: number): void {
    const { words } = this
    const word = page >> 2
    words[word + sizeAt] = size
    words[word + lengthAt] = words[word + generationAt] = words[word + usedAt] = 0
    words[word + pinnedAt] = words[word + indexedAt] = 0
  }

  #allocate(size: number): number {
    const { words } = this
    const end = this.bytes.length + headerBytes
    let first = this.#clockHand
    let page = first
    for (let laps = 0, secondChances = secondChancesMax; page - first < size;) {
      if (page === end) {
        if (++laps > 2) break
        first = page = headerBytes
      }
      const word = page >> 2
      const next = page + words[word + sizeAt]!
      if ((words[word + pinnedAt]! & 1) !== 0 || words[word + usedAt] === this.#round) first = next
      else if (words[word + usedAt] !== 0 && secondChances-- > 0) {
        words[word + usedAt] = 0
        first = next
      } else if (words[word + generationAt] !== 0) {
        this.#unlink(page)
        this.evictions++
      }
      page = next
    }
    if (page - first < size) page = this.#grow(size)
    this.#clockHand = first + size
    if (page > this.#clockHand) this.#clear(this.#clockHand, page - this.#clockHand)
    return first
  }

  /**
   * Enlarges the arena and returns the address just past its last block. The caller must divide the new space into
   * blocks.
   */
  #grow(size: number): number {
    const old = this.bytes
    if (old.length + size > pageMemoryBytesMax)
      throw new LimitError('one command can load at most 2 GiB of a collection: split the command into smaller ones')
    this.bytes = new Uint8Array(Math.min(2 * old.length + size, pageMemoryBytesMax))
    this.bytes.set(old)
    this.view = viewOf(this.bytes)
    const words = new Int32Array(this.bytes.buffer)
    this.words = words
    this.#chains = chainsFor(this.bytes.length)
    this.usedBytes = 0
    this.hasGrown = true
    for (let page = headerBytes; page < old.length; page += words[(page >> 2) + sizeAt]!) {
      const generation = words[(page >> 2) + generationAt]!
      if (generation !== 0) this.#link(page, generation, words[(page >> 2) + numberAt]!)
    }
    return this.bytes.length + headerBytes
  }

  #chainOf(generation: number, number: number): number {
    return ((Math.imul(generation, 0x9e3779b1) >>> 8) + number) & (this.#chains.length - 1)
  }

  #link(page: number, generation: number, number: number): void {
    const { words } = this
    const chain = this.#chainOf(generation, number)
    words[(page >> 2) + generationAt] = generation
    words[(page >> 2) + numberAt] = number
    words[(page >> 2) + nextAt] = this.#chains[chain]!
    this.#chains[chain] = page
    this.usedBytes += words[(page >> 2) + sizeAt]!
  }

  #unlink(page: number): void {
    const { words } = this
    const word = page >> 2
    const chain = this.#chainOf(words[word + generationAt]!, words[word + numberAt]!)
    let before = this.#chains[chain]!
    if (before === page) this.#chains[chain] = words[word + nextAt]!
    else {
      while (words[(before >> 2) + nextAt] !== page) before = words[(before >> 2) + nextAt]!
      words[(before >> 2) + nextAt] = words[word + nextAt]!
    }
    words[word + generationAt] = 0
    this.usedBytes -= words[word + sizeAt]!
  }
}

const chainsFor = (bytes: number): Int32Array => new Int32Array(1 << (31 - Math.clz32(bytes >> 8)))
