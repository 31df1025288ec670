import { compareSlices } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import { versionMax } from '../../bytes/hybrid-time.js'
import { keyBytesMax, valueBytesMax } from '../../interface/store.js'
import type { AppendFile } from '../../io/storage.js'
import { isDerivedKey } from '../../keys/hidden-key-format.js'
import { kindDelete, type RecordFields } from '../../log/record.js'
import type { TableSummary } from '../../manifest/manifest-state.js'
import { yieldCpu } from '../../tools/cpu-yield.js'
import { noRangeTombstones, type RangeTombstones } from '../range/range-tombstones.js'
import { BlockBuilder } from './block-builder.js'
import { buildFilter } from './bloom-filter.js'
import { separatorBetween } from './index-section.js'
import { RecordSample } from './record-sample.js'
import { TableFile } from './table-file.js'
import type { TableOptions, TableProperties } from './table-format.js'
import { compressedValueBytesMax, ValueCompressor } from './value-compressor.js'
import { chooseDictionary } from './value-dictionary.js'

/**
 * Minimum size of a value that gets its own block. Such a value is written without copying, and is never compressed.
 */
export const largeValueBytesMin = compressedValueBytesMax
const sequenceMax = 2 ** 48 - 1

/**
 * Builds one table from sorted records, in JavaScript. It is the fallback for the WebAssembly kernel, and both must
 * produce identical bytes. `TableOutput` calls `add` for each record, and then `finish`.
 *
 * It holds one block, 2 MiB of buffered output, and 4 bytes per key for the filter. With compression, it also buffers
 * the first 128 KiB of records to choose a dictionary.
 */
export class TableBuilder {
  readonly #file: TableFile
  readonly #options: TableOptions
  readonly #block = new BlockBuilder()
  /** The table's first records, which are buffered until the dictionary is chosen. */
  #sample: RecordSample | undefined
  readonly #dictionaries: readonly Uint8Array[]
  #dictionary: Uint8Array | undefined
  #compressor: ValueCompressor | undefined
  /** The index separator of the current block. */
  #separator: Uint8Array = new Uint8Array(0)
  #continues = false
  #hashes = new Uint32Array(1024)
  #hashCount = 0
  #lastKey: Uint8Array = new Uint8Array(0)
  #lastSequence = 0
  #olderVersions = 0
  /**
   * Counts the table's internal records for the change history and secondary indexes. Each put adds 1, and each
   * tombstone subtracts 1.
   */
  derivedKeys = 0
  /**
   * Number of records added. Unlike `properties.entries`, it includes those still buffered for choosing the compression
   * dictionary.
   */
  #entries = 0
  #finished = false
  readonly #properties: TableProperties

  /**
   * `dictionaries` are the compression dictionaries of other tables. The builder reuses the first one that compresses
   * its values well enough, if any.
   */
  constructor(file: AppendFile, options: TableOptions, fileNumber: number, dictionaries: readonly Uint8Array[] = []) {
    this.#dictionaries = dictionaries
    this.#file = new TableFile(file, fileNumber, options)
    this.#options = options
    this.#properties = this.#file.properties
    if (options.compression === 'lz4') this.#sample = new RecordSample()
  }

  /**
   * Appends a record, which is copied or written before the call returns. Throws `RangeError` unless keys ascend, and
   * sequences descend within a key. `hash` is the key's `hashKey`. Passing a `view` of `fields.valueBytes` speeds up
   * the copy.
   */
  add(fields: RecordFields, hash: number, view?: DataView): void {
    const order = this.#validate(fields)
    const size = fields.valueEnd - fields.valueStart
    if (this.#sample !== undefined) {
      if (size >= largeValueBytesMin) this.#endSample()
      else {
        this.#sample.add(fields, hash, order)
        if (this.#sample.full) this.#endSample()
        return
      }
    }
    this.#append(fields, hash, order, size, view, this.#compressor)
  }

  /**
   * Like `add`, but copies a value in its stored form from a table with the same `dictionary`. `size` is its
   * uncompressed size.
   */
  addStored(fields: RecordFields, hash: number, view: DataView, size: number): void {
    this.#append(fields, hash, this.#validate(fields), size, view, undefined)
  }

  /** The table's compression dictionary, or `undefined` if it is not chosen yet or compression is off. */
  get dictionary(): Uint8Array | undefined {
    return this.#dictionary
  }

  /**
   * Validates a record's limits and order. Returns 0 if it has the same key as the previous record, and otherwise a
   * positive number.
   */
  #validate(fields: RecordFields): number {
    if (this.#finished) throw new Error('this table has been sealed: add records to another one')
    checkLimits(fields)
    const order = this.#entries === 0 ? 1 : this.#compareToLast(fields)
    if (order < 0 || (order === 0 && fields.sequence >= this.#lastSequence)) {
      throw new RangeError('records of a table must be sorted by ascending key, and then by descending sequence number')
    }
    if (this.#entries++ === 0) this.#properties.smallestKey = keptCopy(fields.keyBytes, fields.keyStart, fields.keyEnd)
    this.#lastSequence = fields.sequence
    return order
  }

  /** Chooses and writes the dictionary, and then writes the buffered records. */
  #endSample(): void {
    const sample = this.#sample!
    this.#sample = undefined
    // A table that is too small to fill the sample always builds its own dictionary, because another table's dictionary
    // may be larger than all of this table's values.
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
    const streamed = fields.valueEnd - fields.valueStart >= largeValueBytesMin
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
    if (streamed) this.#appendLargeValue(fields, hash)
    else this.#block.add(fields, hash, size, view, compressor)
  }

  /** Number of records that a newer version of their key in this table hides from all readers except snapshots. */
  get olderVersions(): number {
    return this.#olderVersions
  }

  /** A slight overestimate of the file's size if it were finished now. */
  get estimatedBytes(): number {
    const filterBytes = Math.ceil((this.#hashCount * this.#options.bloomBitsPerKey) / 8)
    return this.#file.estimatedBytes + this.#block.length + (this.#sample?.bytes ?? 0) + filterBytes
  }

  /**
   * Writes the rest of the table, including the range tombstones. The caller must fsync the file before anything refers
   * to it.
   */
  finish(rangeTombstones: RangeTombstones = noRangeTombstones): TableSummary {
    const properties = this.#properties
    if (this.#finished || this.#entries === 0) {
      throw new Error(this.#finished ? 'finish() must not be called twice' : 'a table must have at least one record')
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
    yieldCpu()
    this.#lastKey = new Uint8Array(this.#block.lastKey)
    this.#file.addBlock(this.#block.finish(), this.#separator, this.#continues)
  }

  #appendLargeValue(fields: RecordFields, hash: number): void {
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
    throw new RangeError(`key must have 1 to ${keyBytesMax} bytes, got ${keyLength}`)
  }
  if (valueLength < 0 || valueLength > valueBytesMax) {
    throw new RangeError(`value must have at most ${valueBytesMax} bytes, got ${valueLength}`)
  }
  if (!(fields.sequence >= 0 && fields.sequence <= sequenceMax)) {
    throw new RangeError(`sequence must be from 0 to 2^48 - 1, got ${fields.sequence}`)
  }
  if (!(fields.expiresAt >= 0 && fields.expiresAt <= Number.MAX_SAFE_INTEGER)) {
    throw new RangeError(`expiresAt must be from 0 to 2^53 - 1, got ${fields.expiresAt}`)
  }
  if (!(fields.stamp >= 0 && fields.stamp <= versionMax)) {
    throw new RangeError(`the record's timestamp must be from 0 to 2^53 - 1, got ${fields.stamp}`)
  }
}
