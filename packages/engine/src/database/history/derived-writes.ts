import { writeU32 } from '../../bytes/bytes.js'
import { noBytes, ownedCopy } from '../../bytes/copy-bytes.js'
import type { Catalog } from '../../catalog.js'
import { isDerivedKey, isTransactionKey } from '../../hidden-key-format.js'
import { valueBytesMax } from '../../store.js'
import type { PlainWrites } from '../../store-features.js'
import { valueTag } from '../../value-tag.js'
import { IndexWrites } from '../indexes/index-writes.js'
import {
  asDeletion,
  asRange,
  endOfWrite,
  historyHeaderBytes,
  newHistoryKey,
  writeHeaderBytesMax,
  writeHistoryKey,
  writeWrite,
} from './history-format.js'
import { commitWritesMax } from './timeline-format.js'

/** The records below a commit. Reads see its writes so far. Nothing is derived from what is written here. */
export type DerivedTarget = Pick<PlainWrites, 'borrow' | 'putFrom' | 'deleteFrom'>

/** A longer commit takes several records, so that no reader needs all of it in memory. */
const recordBytesMax = 256 << 10
const initialBufferBytes = 64 << 10

/**
 * Derives the hidden writes of a commit from its writes and the catalog. It does nothing but call its target, so a store
 * alone and the leader of a partition get the same records.
 *
 * Tell it each write just before that is made, then call `end`. After a failure, `takeBack` forgets writes.
 */
export class DerivedWrites {
  readonly indexes: IndexWrites
  #catalog: Catalog | undefined
  readonly #target: DerivedTarget
  readonly #key = newHistoryKey()
  /** The value of the history record. */
  #bytes = new Uint8Array(initialBufferBytes)
  #length = historyHeaderBytes

  constructor(target: DerivedTarget) {
    this.#target = target
    this.indexes = new IndexWrites(target)
  }

  get catalog(): Catalog | undefined {
    return this.#catalog
  }

  set catalog(catalog: Catalog | undefined) {
    if (catalog === this.#catalog) return
    this.#catalog = catalog
    this.indexes.catalog = catalog
  }

  /** `version` 0: the time of the commit. If `indexes` covers the key, the value must not be borrowed from the target. */
  put(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
    version: number,
  ): void {
    if (tag !== asRange && this.indexes.covers(keySource, keyStart, keyEnd)) {
      const record = { bytes: valueSource, valueStart, valueEnd, sequence: 0, expiresAt, tag, stamp: version }
      this.indexes.write(ownedCopy(keySource, keyStart, keyEnd), tag === asDeletion ? undefined : record)
    }
    this.record(keySource, keyStart, keyEnd, valueSource, valueStart, valueEnd, expiresAt, tag, version)
  }

  /** Only for the history: the home of a transaction has the writes of all partitions. `tag` may be `asDeletion`. */
  record(
    keySource: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueSource: Uint8Array,
    valueStart: number,
    valueEnd: number,
    expiresAt: number,
    tag: number,
    version: number,
  ): void {
    if (this.catalog?.history === undefined) return
    if (keySource[keyStart] === 0 && tag !== asRange && !isRecorded(keySource, keyStart, keyEnd)) return
    this.#ensureCapacity(writeHeaderBytesMax + keyEnd - keyStart + valueEnd - valueStart)
    this.#length = writeWrite(
      this.#bytes,
      this.#length,
      keySource,
      keyStart,
      keyEnd,
      valueSource,
      valueStart,
      valueEnd,
      expiresAt,
      tag,
      version,
    )
  }

  delete(source: Uint8Array, start: number, end: number): void {
    this.put(source, start, end, noBytes, 0, 0, 0, asDeletion, 0)
  }

  deleteRange(lower: Uint8Array, upper: Uint8Array = noBytes): void {
    this.put(lower, 0, lower.length, upper, 0, upper.length, 0, asRange, 0)
  }

  #ensureCapacity(bytes: number): void {
    if (this.#length + bytes <= this.#bytes.length) return
    if (historyHeaderBytes + bytes > valueBytesMax)
      throw new RangeError(
        `while history is on, a key and its value have at most ${valueBytesMax - historyHeaderBytes - writeHeaderBytesMax} bytes together`,
      )
    const larger = new Uint8Array(Math.max(this.#length + bytes, 2 * this.#length))
    larger.set(this.#bytes.subarray(0, this.#length))
    this.#bytes = larger
  }

  /** Stands for the writes so far. */
  get mark(): number {
    return this.#length
  }

  /** Forgets the writes after a mark; without one, all. */
  takeBack(mark: number = historyHeaderBytes): void {
    this.#length = mark
    if (mark === historyHeaderBytes && this.#bytes.length > 16 * initialBufferBytes)
      this.#bytes = new Uint8Array(initialBufferBytes)
  }

  /** Writes the history of the commit, and begins the next one. Returns how many records that took. `mark`: a `slotMark`. */
  end(time: number, mark: number): number {
    if (this.#length === historyHeaderBytes) return 0
    try {
      if (this.#length > recordBytesMax) return this.#writeParts(time, mark)
      this.#write(time, mark, historyHeaderBytes, this.#length, 0, -1)
      return 1
    } finally {
      this.takeBack()
    }
  }

  #writeParts(time: number, mark: number): number {
    const bytes = this.#bytes
    let records = 0
    for (let start = historyHeaderBytes, first = 0; start < this.#length; records++) {
      let end = endOfWrite(bytes, start)
      let last = first
      for (; end < this.#length && endOfWrite(bytes, end) - start <= recordBytesMax; last++)
        end = endOfWrite(bytes, end)
      if (last >= commitWritesMax - 1)
        throw new RangeError(`while history is on, a commit has fewer than ${commitWritesMax} writes: split it`)
      this.#write(time, mark, start, end, first, end === this.#length ? -1 : last)
      start = end
      first = last + 1
    }
    return records
  }

  /** Instead of a commit: tells readers that they must read all records again. */
  reset(time: number, mark: number): void {
    this.#write(time, mark, historyHeaderBytes, historyHeaderBytes, 0, -1)
  }

  /** The header takes the place of bytes that have been written already. */
  #write(
    time: number,
    mark: number,
    start: number,
    end: number,
    firstWriteIndex: number,
    lastWriteIndex: number,
  ): void {
    const key = this.#key
    const keyEnd = writeHistoryKey(key, time, mark, lastWriteIndex)
    const valueStart = start - historyHeaderBytes
    writeU32(this.#bytes, valueStart, firstWriteIndex)
    this.#target.putFrom(key, 0, keyEnd, this.#bytes, valueStart, end, 0, valueTag.derived, 0)
  }
}

/** Locks, tokens and derived records are not in the history. */
const isRecorded = (source: Uint8Array, start: number, end: number): boolean =>
  !isTransactionKey(source, start, end) && !isDerivedKey(source, start, end)
