import { compareBytes, prefixSuccessor, sameSlices } from '../../bytes/bytes.js'
import { noBytes, ownedCopy } from '../../bytes/copy-bytes.js'
import type { Catalog, CatalogIndex } from '../../interface/catalog.js'
import type { BorrowedRecord, Store } from '../../interface/store.js'
import { valueTag } from '../../interface/value-tag.js'
import { databaseKeys } from '../../keys/database-key-format.js'
import type { PlainWrites } from '../../store-parts/store-features.js'
import type { IndexWork } from '../database-env.js'
import { bufferOf, bytesOf, entryKey, lossMarkerKey, recordKeyOf, skipMarker, valuesOf } from './index-key-format.js'
import { IndexShape } from './index-shape.js'

/**
 * The store methods that are used to maintain index entries. `borrow` must see the earlier writes of the same commit.
 */
export type IndexTarget = Pick<Store, 'borrow' | 'putFrom' | 'deleteFrom'>

/**
 * The extra store methods that are needed to update indexes for a range deletion. Only a standalone store provides
 * them.
 */
type RangeTarget = Pick<PlainWrites, 'borrowRange' | 'deleteRange'>

const none: readonly string[] = []
/**
 * Estimated size of an index entry besides its values and record key, in bytes: the key prefix, hash tag and write
 * header.
 */
const entryOverheadBytes = 40

const entriesOf = (shape: IndexShape, key: Uint8Array, record: BorrowedRecord | undefined) =>
  record === undefined
    ? none
    : shape.entriesOf(key.length, bufferOf(record.bytes, record.valueStart, record.valueEnd), record.tag)

/** Writes an index entry, which has no value and expires with its record. Returns the length of the entry's key. */
function putEntry(target: IndexTarget, shape: IndexShape, values: string, key: Uint8Array, expiresAt: number): number {
  const length = shape.setEntryKey(values, key)
  target.putFrom(entryKey, 0, length, noBytes, 0, 0, expiresAt, valueTag.derived, 0)
  return length
}

/**
 * Keeps the entries of all indexes consistent with the records, by updating them in the same commit. `DerivedWrites`
 * owns one. Report each write just before applying it, while the old record can still be read.
 */
export class IndexWrites {
  readonly #target: IndexTarget
  #indexes: readonly CatalogIndex[] = []
  #shapes: readonly IndexShape[] = []

  constructor(target: IndexTarget) {
    this.#target = target
  }

  set catalog(catalog: Catalog | undefined) {
    this.#indexes = catalog?.indexes ?? []
    this.#shapes = this.#indexes.map(IndexShape.of)
  }

  /** Marks all indexes as wrong in the partition of this slot mark. Whoever reads the marker starts a rebuild. */
  markLoss(slotMark: number): void {
    for (const { number } of this.#indexes) {
      const key = lossMarkerKey(number, slotMark)
      this.#target.putFrom(key, 0, key.length, noBytes, 0, 0, 0, valueTag.derived, 0)
    }
  }

  /**
   * Returns whether any index covers this key. A write to such a key reads the old record, which invalidates any bytes
   * that the writer has borrowed.
   */
  covers(source: Uint8Array, start: number, end: number): boolean {
    const shapes = this.#shapes
    for (let i = 0; i < shapes.length; i++) if (shapes[i]!.covers(source, start, end)) return true
    return false
  }

  /**
   * Updates the index entries for a write of `key`. `next` is the new record, or `undefined` for a deletion. `next`
   * must not be borrowed from the store, because reading the old record would invalidate it.
   */
  write(key: Uint8Array, next: BorrowedRecord | undefined): void {
    const target = this.#target
    const shapes = this.#shapes.filter((shape) => shape.covers(key, 0, key.length))
    const old = target.borrow(key, 0, key.length)
    const keepsExpiry = old?.expiresAt === next?.expiresAt
    if (isSameRecord(old, next)) return
    const allBefore = shapes.map((shape) => entriesOf(shape, key, old))
    for (const [i, shape] of shapes.entries()) {
      const before = allBefore[i]!
      const after = entriesOf(shape, key, next)
      for (const values of without(before, after)) target.deleteFrom(entryKey, 0, shape.setEntryKey(values, key))
      for (const values of keepsExpiry ? without(after, before) : after)
        putEntry(target, shape, values, key, next!.expiresAt)
    }
  }

  /** Returns whether `write` might add or delete entries for this record. */
  changes(key: Uint8Array, next: BorrowedRecord | undefined): boolean {
    return this.covers(key, 0, key.length) && !isSameRecord(this.#target.borrow(key, 0, key.length), next)
  }

  /** Estimates the total size of a record's index entries, in bytes. */
  bytesFor(key: Uint8Array, record: BorrowedRecord | undefined): number {
    let bytes = 0
    for (const shape of this.#shapes)
      if (shape.covers(key, 0, key.length))
        for (const values of entriesOf(shape, key, record)) bytes += entryOverheadBytes + values.length + key.length
    return bytes
  }

  /**
   * Deletes the index entries of all records in a key range. If the range includes all of an index's records, one range
   * deletion empties the index. Otherwise the entries are deleted one by one.
   */
  deleteRange(ranges: RangeTarget, lower: Uint8Array, upper: Uint8Array | undefined): void {
    for (const shape of this.#shapes) {
      const { lt } = shape.keys
      const gte = shape.keys.gte.length === 0 ? Uint8Array.of(0) : shape.keys.gte
      const reachesEnd = upper === undefined || (lt !== undefined && compareBytes(lt, upper) <= 0)
      const reachesStart = compareBytes(lower, gte) <= 0
      const range = { gte: reachesStart ? gte : lower, lt: reachesEnd ? lt : upper }
      if (range.lt !== undefined && compareBytes(range.gte, range.lt) >= 0) continue
      if (
        (reachesStart || !hasRecords(ranges, shape, gte, lower)) &&
        (reachesEnd || !hasRecords(ranges, shape, upper, lt))
      ) {
        const entries = bytesOf(shape.entryPrefix)
        ranges.deleteRange(entries, prefixSuccessor(entries))
        continue
      }
      for (const record of ranges.borrowRange(range)) {
        if (!shape.covers(record.keyBytes, record.keyStart, record.keyEnd)) continue
        const key = ownedCopy(record.keyBytes, record.keyStart, record.keyEnd)
        for (const values of entriesOf(shape, key, record))
          this.#target.deleteFrom(entryKey, 0, shape.setEntryKey(values, key))
      }
    }
  }
}

/** Returns whether the index covers any existing record in `[gte, lt)`. */
function hasRecords(ranges: RangeTarget, shape: IndexShape, gte: Uint8Array, lt: Uint8Array | undefined): boolean {
  if (lt !== undefined && compareBytes(gte, lt) >= 0) return false
  for (const { keyBytes, keyStart, keyEnd } of ranges.borrowRange({ gte, lt })) {
    if (shape.covers(keyBytes, keyStart, keyEnd)) return true
    // This key is not indexed. If it belongs to another Redis database or an internal record, skip that entire key
    // range, which may be large.
    if (compareBytes(keyBytes.subarray(keyStart, keyEnd), databaseKeys.lt) < 0)
      return hasRecords(ranges, shape, databaseKeys.lt, lt)
  }
  return false
}

function isSameRecord(a: BorrowedRecord | undefined, b: BorrowedRecord | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  return (
    a.tag === b.tag &&
    a.expiresAt === b.expiresAt &&
    sameSlices(a.bytes, a.valueStart, a.valueEnd, b.bytes, b.valueStart, b.valueEnd)
  )
}

function without(all: readonly string[], others: readonly string[]): readonly string[] {
  if (all.length <= 1 || others.length <= 8) return all.filter((each) => !others.includes(each))
  const set = new Set(others)
  return all.filter((each) => !set.has(each))
}

/** The result of one `workOnIndex` call. */
export interface IndexWorkDone {
  /** Number of input keys processed, from the start of `keys`. At least 1, unless `keys` is empty. */
  readonly count: number
  /** Record keys reported by `find-missing` or `find-extra`. */
  readonly found: Uint8Array[]
}

/** One `workOnIndex` call returns once it has read and written this many bytes, even if keys remain. */
const stepBytes = 256 << 10

/**
 * Adds, removes or checks the index entries for `keys`, based on the current records. To bound its work, it may process
 * only some of the keys, so call it again with the rest. No other write may come between its reads and its writes.
 */
export function workOnIndex(target: IndexTarget, { action, index, keys }: IndexWork): IndexWorkDone {
  const shape = index && IndexShape.of(index)
  const found: Uint8Array[] = []
  let count = 0
  for (let bytes = 0; count < keys.length && bytes < stepBytes; count++) {
    const inputKey = keys[count]!
    bytes += inputKey.length
    if (shape === undefined) {
      target.deleteFrom(inputKey, 0, inputKey.length)
      continue
    }
    const key = action === 'find-extra' ? recordKeyOf(inputKey) : inputKey
    const isCovered = key.length > 0 && shape.covers(key, 0, key.length)
    const record = isCovered ? target.borrow(key, 0, key.length) : undefined
    const expiresAt = record?.expiresAt ?? 0
    bytes += record === undefined ? 0 : record.valueEnd - record.valueStart
    const entries = entriesOf(shape, key, record)
    const isStored = (values: string) =>
      target.borrow(entryKey, 0, shape.setEntryKey(values, key))?.expiresAt === expiresAt
    // If an index entry is missing, confirm that the record still exists. The record and its entries may have expired
    // since the record was read.
    const isMissing = () => !entries.every(isStored) && target.borrow(key, 0, key.length) !== undefined
    if (action === 'add') for (const values of entries) bytes += putEntry(target, shape, values, key, expiresAt)
    else if (action === 'find-missing' ? isMissing() : isExtra(target, inputKey, entries)) found.push(key)
  }
  return { count, found }
}

/**
 * Returns whether an index entry exists although its record does not produce it. Returns `false` for a marker entry
 * that says the record's key is too long to index: the marker may not contain that key, so it cannot be checked.
 */
function isExtra(target: IndexTarget, entry: Uint8Array, expected: readonly string[]): boolean {
  const values = valuesOf(entry)
  return (
    values !== skipMarker.longKeys && !expected.includes(values) && target.borrow(entry, 0, entry.length) !== undefined
  )
}
