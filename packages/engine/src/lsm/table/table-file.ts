import { viewOf } from '../../bytes/bytes.js'
import { crc32 } from '../../bytes/checksum.js'
import type { AppendFile } from '../../io/storage.js'
import type { TableSummary } from '../../manifest/manifest-state.js'
import { noRangeTombstones, type RangeTombstones } from '../range/range-tombstones.js'
import { filterProbes } from './bloom-filter.js'
import { extendChecksum, PartChecksum } from './checksum.js'
import { blockContinues, IndexBuilder } from './index-section.js'
import {
  checksumBytes,
  encodeFooter,
  encodeHeader,
  encodeProperties,
  filterAlignment,
  footerBytes,
  partBlock,
  partDictionary,
  partFilter,
  partIndex,
  partProperties,
  rangeSpanOf,
  type Section,
  type TableOptions,
  type TableProperties,
} from './table-format.js'

/**
 * Tables are written in aligned chunks of this size, so that Linux (XFS, and ext4 since 6.16) caches and maps them as
 * huge pages. Random reads of a mapped table of several GiB are dominated by TLB misses: a cache line takes 0.28 µs
 * with huge pages, and 0.48 µs without.
 */
const writeBytes = 2 << 20
/**
 * Initial size of the write buffer, which suffices for a small table. It starts small because V8 runs a full garbage
 * collection for every 64 MiB of new buffers.
 */
const firstPendingBytes = 32 << 10
/** The write buffer of this thread's last large table, kept for reuse. */
let pooledPending: Buffer<ArrayBuffer> | undefined

const storedChecksum = new Uint8Array(checksumBytes)
const storedChecksumView = viewOf(storedChecksum)

/**
 * Writes one table file sequentially, adding the checksums, index, properties and footer. The caller (`TableBuilder` or
 * `KernelOutput`) supplies the encoded blocks and the filter.
 */
export class TableFile {
  /** The table's properties. The caller must fill in the fields that describe the records. */
  readonly properties: TableProperties
  readonly #file: AppendFile
  readonly #fileNumber: number
  readonly #checksum: PartChecksum
  readonly #index = new IndexBuilder()
  #pending = Buffer.allocUnsafeSlow(firstPendingBytes)
  #pendingLength = 0
  /** The file's size so far, including buffered bytes. */
  #offset = 0

  constructor(file: AppendFile, fileNumber: number, { bloomBitsPerKey }: TableOptions) {
    this.#file = file
    this.#fileNumber = fileNumber
    this.#checksum = new PartChecksum(fileNumber)
    this.properties = {
      fileBytes: 0,
      entries: 0,
      tombstones: 0,
      smallestKey: new Uint8Array(0),
      largestKey: new Uint8Array(0),
      smallestSequence: Number.POSITIVE_INFINITY,
      largestSequence: 0,
      keyBytes: 0,
      valueBytes: 0,
      soonestExpiry: 0,
      digest: 0,
      blocks: 0,
      dictionaryBytes: 0,
      baseStamp: 0,
      filterProbes: bloomBitsPerKey > 0 ? filterProbes(bloomBitsPerKey) : 0,
      rangeTombstones: noRangeTombstones,
    }
    this.#write(encodeHeader(fileNumber))
  }

  /** A slight overestimate of the finished file's size, excluding the filter and the caller's open block. */
  get estimatedBytes(): number {
    const fixed = checksumBytes + 2 * filterAlignment + 256 + footerBytes
    return this.#offset + this.#index.estimatedBytes + this.properties.smallestKey.length + fixed
  }

  /** Writes the compression dictionary. Call it before the first block. */
  addDictionary(dictionary: Uint8Array): void {
    this.properties.dictionaryBytes = dictionary.length
    if (dictionary.length > 0) this.#writeSection(partDictionary, dictionary)
  }

  /** The seed of the next block's checksum. */
  get blockSeed(): number {
    return this.#checksum.begin(partBlock, this.#offset)
  }

  /**
   * Appends an encoded block and its index entry. `separator` is the block's key in the index. `continues` means that
   * the block starts with an older version of the previous block's last key. See index-section.ts.
   */
  addBlock(
    block: Uint8Array,
    separator: Uint8Array,
    continues: boolean,
    checksum: number = extendChecksum(this.blockSeed, block),
  ): void {
    this.#write(block)
    this.#endBlock(block.length, separator, continues, checksum)
  }

  /** Like `addBlock`, for a single record with a large value. `head` is the block up to the end of the key. */
  addLongBlock(head: Uint8Array, value: Uint8Array, separator: Uint8Array, continues: boolean): void {
    const checksum = extendChecksum(extendChecksum(this.blockSeed, head), value)
    this.#write(head)
    this.#write(value)
    this.#endBlock(head.length + value.length, separator, continues, checksum)
  }

  #endBlock(storedBytes: number, separator: Uint8Array, continues: boolean, checksum: number): void {
    this.#writeChecksum(checksum)
    this.#index.add(storedBytes, continues ? blockContinues : 0, separator)
  }

  /** Writes the filter, index, properties and footer. It does not fsync the file. */
  finish(filterBytes: Uint8Array, rangeTombstones: RangeTombstones): TableSummary {
    const { properties } = this
    properties.blocks = this.#index.blocks
    properties.rangeTombstones = rangeTombstones
    for (const { sequences } of rangeTombstones.fragments) {
      properties.largestSequence = Math.max(properties.largestSequence, sequences[0]!)
      properties.smallestSequence = Math.min(properties.smallestSequence, sequences.at(-1)!)
    }
    const padding = (filterAlignment - (this.#offset % filterAlignment)) % filterAlignment
    this.#write(new Uint8Array(padding))
    const filter = this.#writeSection(partFilter, filterBytes)
    const index = this.#writeSection(
      partIndex,
      this.#index.encode(sharedPrefix(properties.smallestKey, properties.largestKey)),
    )
    const {
      blocks: _,
      dictionaryBytes: _1,
      filterProbes: _2,
      baseStamp: _3,
      rangeTombstones: _4,
      ...summary
    } = properties
    const propertiesSection = this.#writeSection(partProperties, encodeProperties(properties))
    const footer = { filter, index, properties: propertiesSection }
    this.#write(encodeFooter(footer, this.#fileNumber, this.#offset))
    this.#flush()
    if (this.#pending.length === writeBytes) pooledPending = this.#pending
    this.#pending = Buffer.alloc(0)
    return { ...summary, ...rangeSpanOf(rangeTombstones), fileBytes: this.#offset }
  }

  #writeSection(kind: number, bytes: Uint8Array): Section {
    const offset = this.#offset
    const checksum = this.#checksum.of(kind, offset, bytes)
    this.#write(bytes)
    this.#writeChecksum(checksum)
    return { offset, length: bytes.length }
  }

  #writeChecksum(checksum: number): void {
    storedChecksumView.setUint32(0, checksum, true)
    this.properties.digest = crc32(storedChecksum, storedChecksumView, 0, checksumBytes, this.properties.digest)
    this.#write(storedChecksum)
  }

  #write(bytes: Uint8Array): void {
    this.#offset += bytes.length
    if (this.#pending.length < Math.min(this.#pendingLength + bytes.length, writeBytes)) {
      const fullBuffer = pooledPending ?? Buffer.allocUnsafeSlow(writeBytes)
      pooledPending = undefined
      fullBuffer.set(this.#pending)
      this.#pending = fullBuffer
    }
    let from = 0
    while (bytes.length - from >= writeBytes - this.#pendingLength) {
      const to = from + writeBytes - this.#pendingLength
      if (this.#pendingLength === 0) this.#file.append(bytes.subarray(from, to))
      else {
        this.#pending.set(bytes.subarray(from, to), this.#pendingLength)
        this.#pendingLength = writeBytes
        this.#flush()
      }
      from = to
    }
    this.#pending.set(from === 0 ? bytes : bytes.subarray(from), this.#pendingLength)
    this.#pendingLength += bytes.length - from
  }

  #flush(): void {
    if (this.#pendingLength === 0) return
    this.#file.append(this.#pending.subarray(0, this.#pendingLength))
    this.#pendingLength = 0
  }
}

function sharedPrefix(a: Uint8Array, b: Uint8Array): Uint8Array {
  let length = 0
  while (length < a.length && length < b.length && a[length] === b[length]) length++
  return a.subarray(0, length)
}
