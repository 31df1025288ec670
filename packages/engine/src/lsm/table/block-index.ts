import { compareSlices, sameSlices } from '../../bytes/bytes.js'
import { type KeyInterval, successor } from '../../scan-range.js'
import { blockEntries, blockOffset, entryHigh, entryLow, entryWords, fourBytes, hasFlag } from './block-entries.js'
import { blockContinues, type IndexColumns } from './index-section.js'
import { KeyRank, type RankDigits, rankDigits } from './key-rank.js'

/** The average. With evenly spread keys a guess within a bucket is off by one or two blocks. */
const blocksPerBucket = 16
/** `KeyRank` should have so many different numbers for each block. */
const ranksPerBlock = 64

/** What a `BlockIndex` needs besides the bytes of the index section. It is plain data, so another thread can build it. */
export interface BuiltIndex extends Pick<IndexColumns, 'commonPrefix' | 'separatorStarts' | 'separatorEnds'> {
  readonly entries: Uint32Array
  readonly digits: RankDigits
  readonly leastRank: number
  readonly bucketsPerRank: number
  /** `buckets[b]`: how many separators lie before bucket `b`. */
  readonly buckets: Uint32Array
}

export function buildIndex(columns: IndexColumns): BuiltIndex {
  const { bytes, flags, separatorStarts, separatorEnds } = columns
  const blocks = flags.length
  // Block 0 has no separator.
  const digits = rankDigits(bytes, separatorStarts.subarray(1), separatorEnds.subarray(1), ranksPerBlock * blocks)
  const rank = new KeyRank(digits)
  const rankOf = (block: number) => rank.of(bytes, separatorStarts[block]!, separatorEnds[block]!)
  const leastRank = blocks > 1 ? rankOf(1) : 0
  const ranks = blocks > 1 ? rankOf(blocks - 1) - leastRank + 1 : 1
  const bucketCount = Math.ceil(blocks / blocksPerBucket)
  const bucketsPerRank = bucketCount / ranks
  const buckets = new Uint32Array(bucketCount + 1).fill(blocks - 1)
  const place = (block: number) => (rankOf(block) - leastRank) * bucketsPerRank
  let bucket = 0
  for (let block = 1; block < blocks; block++)
    for (const own = Math.min(place(block), bucketCount); bucket <= own; bucket++) buckets[bucket] = block - 1
  const commonPrefix = new Uint8Array(columns.commonPrefix)
  const entries = blockEntries(columns)
  return { commonPrefix, separatorStarts, separatorEnds, entries, digits, leastRank, bucketsPerRank, buckets }
}

/**
 * Finds the block that may hold a key. `KeyRank` makes a number of the key. Interpolation between those of the
 * separators, bucket by bucket, gives a guess, and from there the search goes on in doubling steps (a learned index:
 * Kipf et al., "RadixSpline", 2020, with buckets of equal length). For keys that are spread evenly over their alphabet
 * this takes one or two cache misses, whatever the table's size: there are few buckets, and the entries around the
 * guess are neighbours. For any others it is a binary search.
 */
export class BlockIndex {
  readonly blocks: number
  /** See `blockEntries`. `TableBlocks` keeps a flag of its own in them. */
  readonly entries: Uint32Array
  readonly #bytes: Uint8Array
  readonly #commonPrefix: Uint8Array
  readonly #separatorStarts: Uint32Array
  readonly #separatorEnds: Uint32Array
  readonly #rank: KeyRank
  readonly #leastRank: number
  readonly #bucketsPerRank: number
  readonly #buckets: Uint32Array

  constructor(bytes: Uint8Array, built: BuiltIndex) {
    this.blocks = built.separatorStarts.length
    this.entries = built.entries
    this.#bytes = bytes
    this.#commonPrefix = built.commonPrefix
    this.#separatorStarts = built.separatorStarts
    this.#separatorEnds = built.separatorEnds
    this.#rank = new KeyRank(built.digits)
    this.#leastRank = built.leastRank
    this.#bucketsPerRank = built.bucketsPerRank
    this.#buckets = built.buckets
  }

  /**
   * Returns the first block that may hold a key >= `source[start, end)`. For keys after the last one it is the last
   * block.
   */
  locate(source: Uint8Array, start: number, end: number): number {
    const commonPrefix = this.#commonPrefix
    let at = start
    for (let i = 0; i < commonPrefix.length; i++, at++) {
      const difference = at < end ? source[at]! - commonPrefix[i]! : -1
      if (difference !== 0) return difference < 0 ? 0 : this.blocks - 1
    }
    const high = fourBytes(source, at, end)
    const block = this.#lastBefore(this.#guess(source, at, end), high, source, at, end)
    const next = block + 1
    return next < this.blocks &&
      this.entries[next * entryWords + entryHigh] === high &&
      !hasFlag(this.entries, next, blockContinues) &&
      this.#compareTied(next, source, at, end) === 0
      ? next
      : block
  }

  #guess(source: Uint8Array, at: number, end: number): number {
    const buckets = this.#buckets
    const place = (this.#rank.of(source, at, end) - this.#leastRank) * this.#bucketsPerRank
    if (place <= 0) return 0
    const bucket = place | 0
    if (bucket >= buckets.length - 1) return this.blocks - 1
    const before = buckets[bucket]!
    return (before + (buckets[bucket + 1]! - before) * (place - bucket) + 0.5) | 0
  }

  /** Returns the last block whose separator is less than the key, or 0. */
  #lastBefore(guess: number, high: number, source: Uint8Array, at: number, end: number): number {
    let low = guess
    let top = guess + 1
    if (this.#isBefore(guess, high, source, at, end)) {
      for (let step = 1; top < this.blocks && this.#isBefore(top, high, source, at, end); step *= 2) {
        low = top
        top = Math.min(top + step, this.blocks)
      }
    } else {
      top = guess
      low = guess - 1
      for (let step = 1; !this.#isBefore(low, high, source, at, end); step *= 2) {
        top = low
        low = Math.max(low - step, 0)
      }
    }
    while (top - low > 1) {
      const middle = (low + top) >>> 1
      if (this.#isBefore(middle, high, source, at, end)) low = middle
      else top = middle
    }
    return low
  }

  /** Whether the block's separator is less than the key. Block 0 has none and always counts as less. */
  #isBefore(block: number, high: number, source: Uint8Array, at: number, end: number): boolean {
    const separatorHigh = this.entries[block * entryWords + entryHigh]!
    if (separatorHigh !== high) return separatorHigh < high
    return block === 0 || this.#compareTied(block, source, at, end) < 0
  }

  /** Returns the file offset of the block that `locate` finds. The difference of two of them is the size of a range. */
  approximateOffset(source: Uint8Array): number {
    return blockOffset(this.entries, this.locate(source, 0, source.length))
  }

  /** Returns the range of keys that the block may have. `smallestKey` and `largestKey` are those of the table. */
  spanOf(block: number, smallestKey: Uint8Array, largestKey: Uint8Array): KeyInterval & { lower: Uint8Array } {
    const lower = block === 0 ? smallestKey : this.#separator(block)
    if (block + 1 === this.blocks) return { lower, upper: successor(largestKey) }
    const upper = this.#separator(block + 1)
    return { lower, upper: hasFlag(this.entries, block + 1, blockContinues) ? successor(upper) : upper }
  }

  #separator(block: number): Uint8Array {
    const bytes = this.#bytes.subarray(this.#separatorStarts[block]!, this.#separatorEnds[block]!)
    return Buffer.concat([this.#commonPrefix, bytes])
  }

  /** Whether some block begins with an older version of the key that ends the block before. */
  get anyContinues(): boolean {
    for (let block = 0; block < this.blocks; block++) if (this.continues(block)) return true
    return false
  }

  /** Whether the block begins with an older version of the key that ends the block before. */
  continues(block: number): boolean {
    return hasFlag(this.entries, block, blockContinues)
  }

  /** Whether the block exists and begins with an older version of the given key, which ends the block before. */
  continuesWith(block: number, source: Uint8Array, start: number, end: number): boolean {
    if (block >= this.blocks || !this.continues(block)) return false
    const commonPrefix = this.#commonPrefix
    const at = start + commonPrefix.length
    return (
      at <= end &&
      sameSlices(commonPrefix, 0, commonPrefix.length, source, start, at) &&
      sameSlices(this.#bytes, this.#separatorStarts[block]!, this.#separatorEnds[block]!, source, at, end)
    )
  }

  /** Size of the index section, which stays in memory. */
  get sectionBytes(): number {
    return this.#bytes.length
  }

  /** Memory in use, heap and off-heap, without the index section. */
  get memoryBytes(): number {
    const { entries } = this
    return entries.byteLength + this.#buckets.byteLength + this.#rank.byteLength + 8 * this.blocks
  }

  /**
   * Compares the block's separator with a key that has the same first four bytes. (Shorter ones are padded with zeros.)
   */
  #compareTied(block: number, source: Uint8Array, at: number, end: number): number {
    const low = this.entries[block * entryWords + entryLow]!
    const keyLow = fourBytes(source, at + 4, end)
    if (low !== keyLow) return low < keyLow ? -1 : 1
    return compareSlices(this.#bytes, this.#separatorStarts[block]!, this.#separatorEnds[block]!, source, at, end)
  }
}
