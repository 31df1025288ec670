import { writeU32 } from '../../bytes/bytes.js'
import { noBytes, ownedCopy } from '../../bytes/copy-bytes.js'
import type { Catalog } from '../../interface/catalog.js'
import { valueBytesMax } from '../../interface/store.js'
import { valueTag } from '../../interface/value-tag.js'
import { isDerivedKey, isTransactionKey } from '../../keys/hidden-key-format.js'
import type { PlainWrites } from '../../store-parts/store-features.js'
import { IndexWrites } from '../indexes/index-writes.js'
import {
  asDeletion,
  asRange,
  encodeWrite,
  endOfWrite,
  historyHeaderBytes,
  newHistoryKey,
  writeHeaderBytesMax,
  writeHistoryKey,
} from './history-format.js'
import { commitWritesMax } from './timeline-format.js'

/**
 * The record access through which `DerivedWrites` stores history records and index entries. Its reads must see the
 * commit's earlier writes, and its writes must not trigger further derived writes.
 */
export type DerivedTarget = Pick<PlainWrites, 'borrow' | 'putFrom' | 'deleteFrom'>

/**
 * Size limit of one history record, in bytes. A larger commit is split across records, so that no reader needs the
 * entire commit in memory.
 */
const recordBytesMax = 256 << 10
const initialBufferBytes = 64 << 10

/**
 * Derives a commit's history records and index entries from its writes and the database's metadata (`Catalog`). Its
 * only side effects are calls to its `DerivedTarget`, so a standalone store and a partition's leader produce the same
 * records.
 *
 * Report each write just before applying it, and call `end` when the commit is complete. After a failure, call
 * `takeBack` to roll back the buffered history.
 */
export class DerivedWrites {
  readonly indexes: IndexWrites
  #catalog: Catalog | undefined
  readonly #target: DerivedTarget
  readonly #key = newHistoryKey()
  /** Buffer in which the value of the commit's history record is assembled. */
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

  /**
   * Reports a put: updates the index entries, and buffers the write for the history. A `version` of 0 stands for the
   * commit's timestamp. If an index covers the key, the value must not be bytes borrowed from the store, because the
   * index update reads the store and may overwrite them.
   */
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

  /**
   * Adds a write to the commit's history (change log) record, without updating indexes. In a cross-partition
   * transaction, the executing partition uses it to log the writes of all partitions involved. For a deletion, `tag` is
   * `asDeletion`.
   */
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
    this.#length = encodeWrite(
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
        'while history is on, a key and its value must have at most ' +
          `${valueBytesMax - historyHeaderBytes - writeHeaderBytesMax} bytes together`,
      )
    const larger = new Uint8Array(Math.max(this.#length + bytes, 2 * this.#length))
    larger.set(this.#bytes.subarray(0, this.#length))
    this.#bytes = larger
  }

  /**
   * The current position in the buffer of writes for the history (change log). Pass it to `takeBack` to discard all
   * writes buffered after this point.
   */
  get mark(): number {
    return this.#length
  }

  /**
   * Discards the buffered history after a savepoint taken from `mark`, or all of it if no savepoint is given. Index
   * entries already written are not undone.
   */
  takeBack(mark: number = historyHeaderBytes): void {
    this.#length = mark
    if (mark === historyHeaderBytes && this.#bytes.length > 16 * initialBufferBytes)
      this.#bytes = new Uint8Array(initialBufferBytes)
  }

  /**
   * Writes the commit's history records under the hybrid timestamp `time`, and starts the next commit. `mark` is the
   * hash tag (`slotMark`) that determines their partition. Returns the number of records written.
   */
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
        throw new RangeError(
          `while history is on, a batch or transaction must have fewer than ${commitWritesMax} writes: split it`,
        )
      this.#write(time, mark, start, end, first, end === this.#length ? -1 : last)
      start = end
      first = last + 1
    }
    return records
  }

  /** Writes a `reset` record instead of a commit. It instructs history readers to reread all records. */
  reset(time: number, mark: number): void {
    this.#write(time, mark, historyHeaderBytes, historyHeaderBytes, 0, -1)
  }

  /**
   * Stores the writes in `[start, end)` of the buffer as one history record. The record's header overwrites the bytes
   * before `start`, which are unused or have already been stored.
   */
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

/**
 * Returns whether writes to this key belong in the history. Locks, idempotency tokens, index entries and history
 * records themselves do not.
 */
const isRecorded = (source: Uint8Array, start: number, end: number): boolean =>
  !isTransactionKey(source, start, end) && !isDerivedKey(source, start, end)
