import { compareSlices, sameSlices } from '../../bytes/bytes.js'
import { type BuiltLayers, buildLayers, type GroupSearch, KeyLayers } from '../../bytes/key-layers.js'
import { type KeyInterval, successor } from '../../keys/scan-range.js'
import { blockEntries, blockOffset, hasFlag } from './block-entries.js'
import { blockContinues, type IndexColumns } from './index-section.js'

/**
 * The arrays that a `BlockIndex` needs besides the raw index section. They are plain data, so a worker thread can build
 * them.
 */
export interface BuiltIndex extends Pick<IndexColumns, 'commonPrefix' | 'separatorStarts' | 'separatorEnds'> {
  readonly entries: Uint32Array
  /** A search index over the blocks' separator keys, starting with block 1. Block 0 has no separator. */
  readonly layers: BuiltLayers
}

export function buildIndex(columns: IndexColumns): BuiltIndex {
  const { bytes, separatorStarts, separatorEnds } = columns
  const layers = buildLayers({ bytes, starts: separatorStarts.subarray(1), ends: separatorEnds.subarray(1) })
  const commonPrefix = new Uint8Array(columns.commonPrefix)
  return { commonPrefix, separatorStarts, separatorEnds, entries: blockEntries(columns), layers }
}

/** The in-memory block index of a table, which finds the block that may hold a key. */
export class BlockIndex {
  readonly blocks: number
  /**
   * Each block's offset and flags, in the format of `blockEntries`. `TableBlocks` also flags here which blocks have had
   * their checksums verified.
   */
  readonly entries: Uint32Array
  readonly #bytes: Uint8Array
  readonly #commonPrefix: Uint8Array
  readonly #separatorStarts: Uint32Array
  readonly #separatorEnds: Uint32Array
  readonly #layers: KeyLayers

  constructor(bytes: Uint8Array, built: BuiltIndex) {
    this.blocks = built.separatorStarts.length
    this.entries = built.entries
    this.#bytes = bytes
    this.#commonPrefix = built.commonPrefix
    this.#separatorStarts = built.separatorStarts
    this.#separatorEnds = built.separatorEnds
    this.#layers = new KeyLayers(built.layers)
  }

  /**
   * Returns the first block that may hold a key >= `source[start, end)`, or the last block if the key is beyond the
   * table. If the caller has already narrowed the search with `groupOf`, it may pass the result as `group`.
   */
  locate(source: Uint8Array, start: number, end: number, group = -1): number {
    const commonPrefix = this.#commonPrefix
    let at = start
    for (let i = 0; i < commonPrefix.length; i++, at++) {
      const difference = at < end ? source[at]! - commonPrefix[i]! : -1
      if (difference !== 0) return difference < 0 ? 0 : this.blocks - 1
    }
    const block = this.#layers.find(source, at, end, group)
    const { tied } = this.#layers
    return tied === 0 ? block : this.#locateAmong(block, block + tied, source, at, end)
  }

  /**
   * Does the first part of `locate`: narrows the search for this key to one group of adjacent index entries, and
   * returns that group's number.
   */
  groupOf(source: Uint8Array, start: number, end: number): number {
    return this.#layers.groupOf(source, start + this.#commonPrefix.length, end)
  }

  /**
   * Starts narrowing the search for a key to one group of adjacent index entries, as `groupOf` does. The caller
   * advances `search` one comparison at a time, so that it can interleave the searches for several keys.
   */
  beginSearch(search: GroupSearch, source: Uint8Array, start: number, end: number): void {
    this.#layers.beginSearch(search, source, start + this.#commonPrefix.length, end)
  }

  /**
   * Prefetches the adjacent index entries that `groupOf` has selected (`group`) into the CPU cache. The return value is
   * meaningless.
   */
  touch(group: number): number {
    return this.#layers.touch(group, this.entries)
  }

  /** Like `locate`, restricted to blocks `first` to `last`. `source[at, end)` is the key without the common prefix. */
  #locateAmong(first: number, last: number, source: Uint8Array, at: number, end: number): number {
    let low = first
    let isNextEqual = false
    for (let high = last; low < high;) {
      const middle = (low + high + 1) >>> 1
      const order = compareSlices(
        this.#bytes,
        this.#separatorStarts[middle]!,
        this.#separatorEnds[middle]!,
        source,
        at,
        end,
      )
      if (order < 0) low = middle
      else {
        high = middle - 1
        isNextEqual = order === 0
      }
    }
    return isNextEqual && !this.continues(low + 1) ? low + 1 : low
  }

  /**
   * Returns the file offset of the block that `locate` finds. The difference between two such offsets approximates the
   * size of a range.
   */
  approximateOffset(source: Uint8Array): number {
    return blockOffset(this.entries, this.locate(source, 0, source.length))
  }

  /** Returns the key range that a block may cover, given the table's smallest and largest key. */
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

  /** Whether the versions of any key span a block boundary. */
  get anyContinues(): boolean {
    for (let block = 0; block < this.blocks; block++) if (this.continues(block)) return true
    return false
  }

  /** Whether the block starts with an older version of the previous block's last key. */
  continues(block: number): boolean {
    return hasFlag(this.entries, block, blockContinues)
  }

  /** Whether the block exists and starts with an older version of the given key, continuing from the previous block. */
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

  /** Memory in use, heap and off-heap, without the index section. */
  get memoryBytes(): number {
    return this.entries.byteLength + this.#layers.byteLength + 8 * this.blocks
  }
}
