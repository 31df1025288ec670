import { compareSlices } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import { versionMax } from '../../bytes/hybrid-time.js'
import { isDerivedKey } from '../../hidden-key-format.js'
import type { AppendFile } from '../../io/storage.js'
import { kindDelete, type RecordFields } from '../../log/record.js'
import type { TableSummary } from '../../manifest/manifest-state.js'
import { keyBytesMax, valueBytesMax } from '../../store.js'
import { noRangeTombstones, type RangeTombstones } from '../range/range-tombstones.js'
import { BlockBuilder } from './block-builder.js'
import { buildFilter } from './bloom-filter.js'
import { separatorBetween } from './index-section.js'
import { RecordSample } from './record-sample.js'
import { TableFile } from './table-file.js'
import type { TableOptions, TableProperties } from './table-format.js'
import { compressedValueBytesMax, ValueCompressor } from './value-compressor.js'
import { chooseDictionary } from './value-dictionary.js'

/** A value of this size or more gets a block of its own. It is written without a copy and never compressed. */
export const streamedBytesMin = compressedValueBytesMax
const sequenceMax = 2 ** 48 - 1

/**
 * Writes one table, front to back. Takes memory for one block, 2 MiB of output, 4 bytes a record for the filter, and at
 * first 128 KiB of records from which the dictionary is made.
 */
export class TableBuilder {
  readonly #file: TableFile
  readonly #options: TableOptions
  readonly #block = new BlockBuilder()
  /** The first records, until the dictionary is made. */
  #sample: RecordSample | undefined
  readonly #dictionaries: readonly Uint8Array[]
  #dictionary: Uint8Array | undefined
  #compressor: ValueCompressor | undefined
  /** Of the block being built. */
  #separator: Uint8Array = new Uint8Array(0)
  #continues = false
  #hashes = new Uint32Array(1024)
  #hashCount = 0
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
    this.#file = new TableFile(file, fileNumber, options)
    this.#options = options
    this.#properties = this.#file.properties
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
    if (this.#entries++ === 0) this.#properties.smallestKey = keptCopy(fields.keyBytes, fields.keyStart, fields.keyEnd)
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
    this.#file.addDictionary(dictionary)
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
    this.#count(fields, size)
    if (streamed) this.#stream(fields, hash)
    else this.#block.add(fields, hash, size, view, compressor)
  }

  /** How many records have a newer one of the same key in the table, so that only snapshots see them. */
  get olderVersions(): number {
    return this.#olderVersions
  }

  /** What the size of the file would be if it were finished now, or a little more. */
  get estimatedBytes(): number {
    const filterBytes = Math.ceil((this.#hashCount * this.#options.bloomBitsPerKey) / 8)
    return this.#file.estimatedBytes + this.#block.length + (this.#sample?.bytes ?? 0) + filterBytes
  }

  /**
   * Writes everything that follows the records, range tombstones included. Does not sync the file: the caller does,
   * before anything refers to it.
   */
  finish(rangeTombstones: RangeTombstones = noRangeTombstones): TableSummary {
    const properties = this.#properties
    if (this.#finished || this.#entries === 0) {
      throw new Error(this.#finished ? 'this table is finished' : 'a table holds at least one record')
    }
    if (this.#sample !== undefined) this.#endSample()
    properties.largestKey = this.#block.count > 0 ? new Uint8Array(this.#block.lastKey) : new Uint8Array(this.#lastKey)
    if (this.#block.count > 0) this.#finishBlock()
    this.#finished = true
    properties.baseStamp = this.#block.baseStamp
    return this.#file.finish(this.#buildFilter(), rangeTombstones)
  }

  #compareToLast(fields: RecordFields): number {
    if (this.#block.count > 0) return this.#block.compareToLast(fields)
    const last = this.#sample?.lastKey ?? this.#lastKey
    return compareSlices(fields.keyBytes, fields.keyStart, fields.keyEnd, last, 0, last.length)
  }

  #count(fields: RecordFields, valueBytes: number): void {
    const properties = this.#properties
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
    this.#file.addBlock(this.#block.finish(), this.#separator, this.#continues)
  }

  #stream(fields: RecordFields, hash: number): void {
    const head = this.#block.finishWithoutValue(fields, hash)
    const value = fields.valueBytes.subarray(fields.valueStart, fields.valueEnd)
    this.#lastKey = new Uint8Array(this.#block.lastKey)
    this.#file.addLongBlock(head, value, this.#separator, this.#continues)
  }

  #buildFilter(): Uint8Array {
    const { bloomBitsPerKey } = this.#options
    if (bloomBitsPerKey === 0) return new Uint8Array(0)
    return buildFilter(this.#hashes, this.#hashCount, bloomBitsPerKey)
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
