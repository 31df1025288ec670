import { keptCopy, noBytes, ownedCopy } from '../bytes/copy-bytes.js'
import { stampOf, writtenAtOf } from '../bytes/hybrid-time.js'
import { entryOf } from '../interface/entry.js'
import type { BorrowedEntry, BorrowedRecord, Entry } from '../interface/store.js'

export const kindPut = 0
export const kindDelete = 1
/**
 * A range tombstone, whose key and value are the lower and upper bound. Only segments contain this kind, and cursors
 * skip it.
 */
export const kindDeleteRange = 2

/** One version of a key. The bytes are borrowed: valid until the cursor moves or its source is closed. */
export interface RecordFields {
  keyBytes: Uint8Array
  keyStart: number
  keyEnd: number
  valueBytes: Uint8Array
  valueStart: number
  valueEnd: number
  sequence: number
  /** `kindPut` or `kindDelete`. A record in a segment may also be `kindDeleteRange`. */
  kind: number
  /** Expiry time in Unix milliseconds, or 0 if the record never expires. */
  expiresAt: number
  tag: number
  /** The record's version or write time (see `hybrid-time.ts`), or 0 if it has neither. */
  stamp: number
}

/** Creates the reusable result object for zero-copy reads, which `RecordView` fills. */
export function newBorrowed(): BorrowedEntry {
  return {
    keyBytes: noBytes,
    keyStart: 0,
    keyEnd: 0,
    bytes: noBytes,
    valueStart: 0,
    valueEnd: 0,
    sequence: 0,
    expiresAt: 0,
    tag: 0,
    stamp: 0,
    writtenAt: 0,
  }
}

/** A mutable zero-copy view of one record. Lookups reuse one as their result, and cursors extend it. */
export class RecordView implements RecordFields {
  keyBytes: Uint8Array = noBytes
  keyStart = 0
  keyEnd = 0
  valueBytes: Uint8Array = noBytes
  valueStart = 0
  valueEnd = 0
  sequence = 0
  kind = kindPut
  expiresAt = 0
  tag = 0
  stamp = 0

  /** Points `borrowed` at this record's value and metadata, and returns it. */
  fillBorrowed(borrowed: BorrowedRecord): BorrowedRecord {
    borrowed.bytes = this.valueBytes
    borrowed.valueStart = this.valueStart
    borrowed.valueEnd = this.valueEnd
    borrowed.sequence = this.sequence
    borrowed.expiresAt = this.expiresAt
    borrowed.tag = this.tag
    borrowed.stamp = this.stamp
    borrowed.writtenAt = writtenAtOf(this)
    return borrowed
  }

  /** Like `fillBorrowed`, but includes the key. With `keysOnly`, the value is empty. */
  fillBorrowedEntry(borrowed: BorrowedEntry, keysOnly: boolean): BorrowedEntry {
    borrowed.keyBytes = this.keyBytes
    borrowed.keyStart = this.keyStart
    borrowed.keyEnd = this.keyEnd
    this.fillBorrowed(borrowed)
    if (keysOnly) borrowed.valueEnd = borrowed.valueStart
    return borrowed
  }

  /** Points this view at a scanned entry, without copying its bytes. */
  setFromEntry(entry: Entry): void {
    const { key, value, sequence, expiresAt, tag } = entry
    this.keyBytes = key
    this.keyStart = 0
    this.keyEnd = key.length
    this.valueBytes = value
    this.valueStart = 0
    this.valueEnd = value.length
    this.sequence = sequence
    this.kind = kindPut
    this.expiresAt = expiresAt
    this.tag = tag
    this.stamp = stampOf(entry)
  }

  /** Returns a copy of the record that the caller may keep. With `keysOnly`, the value is empty. */
  copyEntry(keysOnly: boolean): Entry {
    const key = ownedCopy(this.keyBytes, this.keyStart, this.keyEnd)
    return entryOf(this, key, keysOnly ? noBytes : this.ownedValue())
  }

  ownedValue(): Uint8Array {
    return ownedCopy(this.valueBytes, this.valueStart, this.valueEnd)
  }

  /**
   * Returns a copy of the record. The key is copied from `key`, the key that was looked up, because a lookup may not
   * have decoded the record's own key from its table block.
   */
  ownedEntry(key: Uint8Array): Entry {
    return entryOf(this, keptCopy(key, 0, key.length), this.ownedValue())
  }
}
