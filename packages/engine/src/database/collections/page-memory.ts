import { viewOf } from '../../bytes/bytes.js'
import { LimitError } from '../../errors.js'
import { entryParts, firstWordOf, readEntry } from './collection-format.js'

/*
 * All pages lie in one array, and a page is the address of its bytes there. So the garbage collector of V8 sees none of them.
 * The array is a row of blocks. Each has a header of eight words, then a page, then spare room.
 */

const headerBytes = 32
// The words of the header, counted from the page.
const sizeAt = -8
const lengthAt = -7
/** 0: it cannot be found. */
const generationAt = -6
const numberAt = -5
/** In its chain of the hash table. */
const nextAt = -4
/** The last round that has used it. 0: the hand has passed it since. */
const usedAt = -3
const pinnedAt = -2
/** How many entries its index has. 0: it has no index. */
const indexedAt = -1

/** A page of 1 KiB can grow past its split in such a block. */
export const defaultPageCapacity = 1120
const pooledBlocksMax = 64
/** For one new page, the hand passes over so many used ones. */
const secondChancesMax = 64
const bytesMin = 8192
export const pageMemoryBytesMax: number = 2 ** 31 - 64

const blockBytes = (capacity: number): number => (capacity + headerBytes + 63) & -64

/**
 * Memory for pages. A hand goes round it, and gives the place of pages that were not used lately to new ones. A page stays while
 * it is held, and until the end of the round that has used it. If nothing can go, the memory grows: then `bytes` is another array.
 */
export class PageMemory {
  bytes: Uint8Array
  view: DataView
  words: Int32Array
  /** Of the pages that can be found. */
  usedBytes = 0
  evictions = 0
  hasGrown = false
  /** Keeps the compiler from dropping the reads of `prefetch`. */
  touched = 0
  #chains: Int32Array
  #clockHand = headerBytes
  #round = 1
  /** Of the pages that this round has used. */
  #roundBytes = 0
  /** Free blocks of the usual size, which the processor probably still has. */
  readonly #pooledBlocks: number[] = []

  constructor(bytes = 0) {
    this.bytes = new Uint8Array(Math.max(bytesMin, Math.min(bytes, pageMemoryBytesMax) & -64))
    this.view = viewOf(this.bytes)
    this.words = new Int32Array(this.bytes.buffer)
    this.#chains = chainsFor(this.bytes.length)
    this.#clear(headerBytes, this.bytes.length)
  }

  /** The addresses of pages that are not held may be wrong from now on. */
  endRound(): void {
    this.#round = (this.#round & 0xfff_ffff) + 1
    this.#roundBytes = 0
  }

  /** This round has used so much that a scan should leave the rest to others. */
  get isUnderPressure(): boolean {
    return this.#roundBytes > this.bytes.length >> 2
  }

  lengthOf(page: number): number {
    return this.words[(page >> 2) + lengthAt]!
  }

  /** It must fit into the room. */
  setLength(page: number, length: number): void {
    this.words[(page >> 2) + lengthAt] = length
    this.words[(page >> 2) + indexedAt] = 0
  }

  isPinned(page: number): boolean {
    return this.words[(page >> 2) + pinnedAt] !== 0
  }

  setPinned(page: number, isPinned: boolean): void {
    this.words[(page >> 2) + pinnedAt] = isPinned ? 1 : 0
  }

  /** 0: it is not here. */
  find(generation: number, number: number): number {
    const { words } = this
    const page = this.peek(generation, number)
    if (page !== 0 && words[(page >> 2) + usedAt] !== this.#round) {
      words[(page >> 2) + usedAt] = this.#round
      this.#roundBytes += words[(page >> 2) + sizeAt]!
    }
    return page
  }

  /** The same, but it does not count as used: it may go as soon as another page is added. */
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

  /** Reads the lines of what is probably this page. The processor then waits for all of them at once, not for one after another. */
  prefetch(generation: number, number: number): void {
    const { words } = this
    const at = this.#chains[this.#chainOf(generation, number)]! >> 2
    if (at + 256 > words.length) return
    let sum = 0
    for (let line = 0; line < 208; line += 16) sum |= words[at + line]!
    this.touched = sum & 1
  }

  /** An empty page. With the generation 0 it cannot be found. */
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

  /** Returns the address of the page, which moves if it has less room. */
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
    this.setPinned(moved, this.isPinned(page))
    this.free(page)
    return moved
  }

  // The index of an inner page, for a binary search, lies in its spare room.

  /** Gives the page an index, unless it has one. Returns its address, which may be another one. */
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

  /** From there on, `words` has two numbers for each entry: `firstWordOf` its key, and where in the page it ends. */
  indexOf(page: number): number {
    return (page + this.lengthOf(page) + 3) >> 2
  }

  entriesOf(page: number): number {
    return this.words[(page >> 2) + indexedAt]!
  }

  // Blocks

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
    for (let laps = 0, secondChances = secondChancesMax; page - first < size; ) {
      if (page === end) {
        if (++laps > 2) break
        first = page = headerBytes
      }
      const word = page >> 2
      const next = page + words[word + sizeAt]!
      if (words[word + pinnedAt] !== 0 || words[word + usedAt] === this.#round) first = next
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

  /** Returns the address behind the last block. The caller makes blocks of the new bytes. */
  #grow(size: number): number {
    const old = this.bytes
    if (old.length + size > pageMemoryBytesMax)
      throw new LimitError('one command can use at most 2 GiB of a collection: work in smaller parts')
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
