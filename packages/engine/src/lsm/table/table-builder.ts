import { compareSlices } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import { versionMax } from '../../bytes/hybrid-time.js'
import { isDerivedKey } from '../../hidden-key-format.js'
import type { AppendFile } from '../../io/storage.js'
import { kindDelete, type RecordFields } from '../../log/record.js'
import type { TableSummary } from '../../manifest/manifest-state.js'
import { keyBytesMax, valueBytesMax } from '../../store.js'
import { noRanges, type RangeTombstones } from '../range/range-tombstones.js'
import { BlockBuilder } from './block-builder.js'
import { buildFilter, filterProbes } from './bloom-filter.js'
import { extendChecksum, PartChecksum } from './checksum.js'
import { blockContinues, encodeIndex, type IndexEntry, separatorBetween } from './index-section.js'
import { RecordSample } from './record-sample.js'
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
  type Section,
  spanOf,
  type TableOptions,
  type TableProperties,
} from './table-format.js'
import { compressedValueBytesMax, ValueCompressor } from './value-compressor.js'
import { chooseDictionary } from './value-dictionary.js'

/**
 * Files are written in pieces of this size, at multiples of it. Then Linux (ext4 from 6.16 on, XFS) caches them in huge
 * pages, and maps them so. Random reads of a mapped table of some GiB mostly wait for TLB misses: with huge pages a
 * cache line takes 0.28 µs, otherwise 0.48.
 */
const writeBytes = 2 << 20
/** Enough for a small table. V8 collects all garbage after every 64 MiB of new buffers. */
const firstPendingBytes = 32 << 10
/** A value of this size or more gets a block of its own. It is written without a copy and never compressed. */
const streamedBytesMin = compressedValueBytesMax
const sequenceMax = 2 ** 48 - 1

/**
 * Writes one table, front to back. Takes memory for one block, 2 MiB of output, 4 bytes a record for the filter, and at
 * first 128 KiB of records from which the dictionary is made.
 */
export class TableBuilder {
  readonly #file: AppendFile
  readonly #options: TableOptions
  readonly #fileNumber: number
  readonly #checksum: PartChecksum
  readonly #block = new BlockBuilder()
  /** The first records, until the dictionary is made. */
  #sample: RecordSample | undefined
  readonly #dictionaries: readonly Uint8Array[]
  #dictionary: Uint8Array | undefined
  #compressor: ValueCompressor | undefined
  /** Of the block being built. */
  #separator: Uint8Array = new Uint8Array(0)
  #continues = false
  readonly #index: IndexEntry[] = []
  #indexBytes = 0
  #hashes = new Uint32Array(1024)
  #hashCount = 0
  #pending = Buffer.allocUnsafeSlow(firstPendingBytes)
  #pendingLength = 0
  /** Bytes written, with those still pending. */
  #offset = 0
  #lastKey: Uint8Array = new Uint8Array(0)
  #lastSequence = 0
  #olderVersions = 0
  /** See `TableMeta`. */
  derivedKeys = 0
  /** Records given to `add`. The properties do not count those in the sample yet. */
  #entries = 0
  #finished = false
  readonly #properties: TableProperties

  /** `dictionaries`: of other tables. It takes the first one that fits its values, if there is one. */
  constructor(file: AppendFile, options: TableOptions, fileNumber: number, dictionaries: readonly Uint8Array[] = []) {
    this.#dictionaries = dictionaries
    this.#file = file
    this.#options = options
    this.#fileNumber = fileNumber
    this.#checksum = new PartChecksum(fileNumber)
    this.#properties = {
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
      filterProbes: options.bloomBitsPerKey > 0 ? filterProbes(options.bloomBitsPerKey) : 0,
      ranges: noRanges,
    }
    this.#write(encodeHeader(fileNumber))
    if (options.compression === 'lz4') this.#sample = new RecordSample()
  }

  /**
   * Throws a `RangeError` unless keys ascend, and sequences of the same key descend. `hash` is `hashKey` of the key.
   * The record is copied or written before this returns. That is faster with a `view` over `fields.valueBytes`.
   */
  add(fields: RecordFields, hash: number, view?: DataView): void {
    const order = this.#admit(fields)
    const size = fields.valueEnd - fields.valueStart
    if (this.#sample !== undefined) {
      if (size >= streamedBytesMin) this.#endSample()
      else {
        this.#sample.add(fields, hash, order)
        if (this.#sample.full) this.#endSample()
        return
      }
    }
    this.#append(fields, hash, order, size, view, this.#compressor)
  }

  /** As `add`, for a value as it is stored in a table with the same `dictionary`. `size` is its uncompressed size. */
  addStored(fields: RecordFields, hash: number, view: DataView, size: number): void {
    this.#append(fields, hash, this.#admit(fields), size, view, undefined)
  }

  /** `undefined`: it is not chosen yet, or values are not compressed. */
  get dictionary(): Uint8Array | undefined {
    return this.#dictionary
  }

  /** Returns 0 if the record has the key of the one before it. */
  #admit(fields: RecordFields): number {
    if (this.#finished) throw new Error('this table is finished: add records to another one')
    checkLimits(fields)
    const order = this.#entries === 0 ? 1 : this.#compareToLast(fields)
    if (order < 0 || (order === 0 && fields.sequence >= this.#lastSequence)) {
      throw new RangeError('records of a table must have ascending keys, and descending sequences under one key')
    }
    this.#entries++
    this.#lastSequence = fields.sequence
    return order
  }

  /** Chooses and writes the dictionary, then the records that it was chosen for. */
  #endSample(): void {
    const sample = this.#sample!
    this.#sample = undefined
    // The dictionary of another table may be larger than all values of a small one.
    const dictionary = chooseDictionary(sample.values(), sample.full ? this.#dictionaries : [])
    this.#dictionary = dictionary
    this.#compressor = new ValueCompressor(dictionary)
    this.#properties.dictionaryBytes = dictionary.length
    if (dictionary.length > 0) this.#writeSection(partDictionary, dictionary)
    sample.forEach((fields, hash, order) => {
      this.#append(fields, hash, order, fields.valueEnd, undefined, this.#compressor)
    })
  }

  #append(
    fields: RecordFields,
    hash: number,
    order: number,
    size: number,
    view: DataView | undefined,
    compressor: ValueCompressor | undefined,
  ): void {
    const first = this.#properties.entries === 0
    const streamed = fields.valueEnd - fields.valueStart >= streamedBytesMin
    const { blockBytes } = this.#options
    if (this.#block.count > 0 && (streamed || this.#block.full || this.#block.lengthWith(fields) > blockBytes)) {
      this.#finishBlock()
    }
    if (this.#block.count === 0 && !first) {
      this.#continues = order === 0
      const { keyBytes, keyStart, keyEnd } = fields
      this.#separator = this.#continues
        ? keptCopy(keyBytes, keyStart, keyEnd)
        : separatorBetween(this.#lastKey, keyBytes, keyStart, keyEnd)
    }
    if (order !== 0) this.#addHash(hash)
    else this.#olderVersions++
    this.#count(fields, size, first)
    if (streamed) this.#stream(fields, hash)
    else this.#block.add(fields, hash, size, view, compressor)
  }

  /** How many records have a newer one of the same key in the table, so that only snapshots see them. */
  get olderVersions(): number {
    return this.#olderVersions
  }

  /** What the size of the file would be if it were finished now, or a little more. */
  get estimatedBytes(): number {
    return (
      this.#offset +
      this.#block.length +
      (this.#sample?.bytes ?? 0) +
      checksumBytes +
      Math.ceil((this.#hashCount * this.#options.bloomBitsPerKey) / 8) +
      2 * filterAlignment +
      this.#indexBytes +
      this.#properties.smallestKey.length +
      256 +
      footerBytes
    )
  }

  /**
   * Writes everything that follows the records, range tombstones included. Does not sync the file: the caller does,
   * before anything refers to it.
   */
  finish(ranges: RangeTombstones = noRanges): TableSummary {
    const properties = this.#properties
    if (this.#finished || this.#entries === 0) {
      throw new Error(this.#finished ? 'this table is finished' : 'a table holds at least one record')
    }
    if (this.#sample !== undefined) this.#endSample()
    properties.largestKey = this.#block.count > 0 ? new Uint8Array(this.#block.lastKey) : new Uint8Array(this.#lastKey)
    if (this.#block.count > 0) this.#finishBlock()
    this.#finished = true
    properties.blocks = this.#index.length
    properties.baseStamp = this.#block.baseStamp
    this.#addRanges(ranges)
    const padding = (filterAlignment - (this.#offset % filterAlignment)) % filterAlignment
    this.#write(new Uint8Array(padding))
    const filter = this.#writeSection(partFilter, this.#buildFilter())
    const index = this.#writeSection(
      partIndex,
      encodeIndex(this.#index, sharedPrefix(properties.smallestKey, properties.largestKey)),
    )
    const { blocks: _, dictionaryBytes: _1, filterProbes: _2, baseStamp: _3, ranges: _4, ...summary } = properties
    const propertiesSection = this.#writeSection(partProperties, encodeProperties(properties))
    const footer = { filter, index, properties: propertiesSection }
    this.#write(encodeFooter(footer, this.#fileNumber, this.#offset))
    this.#flush()
    return { ...summary, ...spanOf(ranges), fileBytes: this.#offset }
  }

  #addRanges(ranges: RangeTombstones): void {
    const properties = this.#properties
    properties.ranges = ranges
    for (const { sequences } of ranges.fragments) {
      properties.largestSequence = Math.max(properties.largestSequence, sequences[0]!)
      properties.smallestSequence = Math.min(properties.smallestSequence, sequences.at(-1)!)
    }
  }

  #compareToLast(fields: RecordFields): number {
    if (this.#block.count > 0) return this.#block.compareToLast(fields)
    const last = this.#sample?.lastKey ?? this.#lastKey
    return compareSlices(fields.keyBytes, fields.keyStart, fields.keyEnd, last, 0, last.length)
  }

  #count(fields: RecordFields, valueBytes: number, first: boolean): void {
    const properties = this.#properties
    if (first) properties.smallestKey = keptCopy(fields.keyBytes, fields.keyStart, fields.keyEnd)
    properties.entries++
    if (fields.kind === kindDelete) properties.tombstones++
    if (isDerivedKey(fields.keyBytes, fields.keyStart, fields.keyEnd))
      this.derivedKeys += fields.kind === kindDelete ? -1 : 1
    if (fields.sequence < properties.smallestSequence) properties.smallestSequence = fields.sequence
    if (fields.sequence > properties.largestSequence) properties.largestSequence = fields.sequence
    properties.keyBytes += fields.keyEnd - fields.keyStart
    properties.valueBytes += valueBytes
    const { expiresAt } = fields
    if (expiresAt !== 0 && (properties.soonestExpiry === 0 || expiresAt < properties.soonestExpiry)) {
      properties.soonestExpiry = expiresAt
    }
  }

  #addHash(hash: number): void {
    if (this.#options.bloomBitsPerKey === 0) return
    if (this.#hashCount === this.#hashes.length) {
      const larger = new Uint32Array(this.#hashes.length * 2)
      larger.set(this.#hashes)
      this.#hashes = larger
    }
    this.#hashes[this.#hashCount++] = hash
  }

  #finishBlock(): void {
    this.#lastKey = new Uint8Array(this.#block.lastKey)
    this.#addIndexEntry(this.#writeSection(partBlock, this.#block.finish()).length)
  }

  #stream(fields: RecordFields, hash: number): void {
    const offset = this.#offset
    const head = this.#block.finishWithoutValue(fields, hash)
    const value = fields.valueBytes.subarray(fields.valueStart, fields.valueEnd)
    const checksum = extendChecksum(extendChecksum(this.#checksum.begin(partBlock, offset), head), value)
    this.#lastKey = new Uint8Array(this.#block.lastKey)
    this.#write(head)
    this.#write(value)
    this.#writeChecksum(checksum)
    this.#addIndexEntry(head.length + value.length)
  }

  #addIndexEntry(storedBytes: number): void {
    const separator = this.#separator
    this.#index.push({ storedBytes, flags: this.#continues ? blockContinues : 0, separator })
    this.#indexBytes += 8 + separator.length
  }

  #buildFilter(): Uint8Array {
    const { bloomBitsPerKey } = this.#options
    if (bloomBitsPerKey === 0) return new Uint8Array(0)
    return buildFilter(this.#hashes, this.#hashCount, bloomBitsPerKey)
  }

  #writeSection(kind: number, bytes: Uint8Array): Section {
    const offset = this.#offset
    const checksum = this.#checksum.of(kind, offset, bytes)
    this.#write(bytes)
    this.#writeChecksum(checksum)
    return { offset, length: bytes.length }
  }

  #writeChecksum(checksum: number): void {
    const bytes = Uint8Array.of(checksum, checksum >>> 8, checksum >>> 16, checksum >>> 24)
    this.#properties.digest = extendChecksum(this.#properties.digest, bytes) >>> 0
    this.#write(bytes)
  }

  #write(bytes: Uint8Array): void {
    this.#offset += bytes.length
    if (this.#pending.length < Math.min(this.#pendingLength + bytes.length, writeBytes)) {
      const whole = Buffer.allocUnsafeSlow(writeBytes)
      whole.set(this.#pending)
      this.#pending = whole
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

function checkLimits(fields: RecordFields): void {
  const keyLength = fields.keyEnd - fields.keyStart
  const valueLength = fields.valueEnd - fields.valueStart
  if (keyLength < 1 || keyLength > keyBytesMax) {
    throw new RangeError(`a key has 1 to ${keyBytesMax} bytes, this one has ${keyLength}`)
  }
  if (valueLength < 0 || valueLength > valueBytesMax) {
    throw new RangeError(`a value has at most ${valueBytesMax} bytes, this one has ${valueLength}`)
  }
  if (!(fields.sequence >= 0 && fields.sequence <= sequenceMax)) {
    throw new RangeError(`a sequence lies between 0 and 2^48 - 1, this one is ${fields.sequence}`)
  }
  if (!(fields.expiresAt >= 0 && fields.expiresAt <= Number.MAX_SAFE_INTEGER)) {
    throw new RangeError(`expiresAt lies between 0 and 2^53 - 1, this one is ${fields.expiresAt}`)
  }
  if (!(fields.stamp >= 0 && fields.stamp <= versionMax)) {
    throw new RangeError(`a stamp lies between 0 and 2^53 - 1, this one is ${fields.stamp}`)
  }
}

function sharedPrefix(a: Uint8Array, b: Uint8Array): Uint8Array {
  let length = 0
  while (length < a.length && length < b.length && a[length] === b[length]) length++
  return a.subarray(0, length)
}
