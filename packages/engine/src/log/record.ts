import { keptCopy, noBytes, ownedCopy } from '../bytes/copy-bytes.js'
import { stampOf, writtenAtOf } from '../bytes/hybrid-time.js'
import { entryOf } from '../entry.js'
import type { BorrowedEntry, BorrowedRecord, Entry } from '../store.js'

export const kindPut = 0
export const kindDelete = 1
/** A deleted range, from the record's key to its value. It occurs in segments only; cursors skip it. */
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
  /** `kindPut` or `kindDelete`; of a segment's record, `kindDeleteRange` too */
  kind: number
  /** 0: never */
  expiresAt: number
  tag: number
  /** Its version or its time of writing, see `hybrid-time.ts`; 0: neither */
  stamp: number
}

/** What a store lends: `RecordView` fills it. */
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

/** The result of a lookup, reused for every call, and the base of all cursors. */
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

  /** Fills `borrowed`, and returns it. */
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

  /** As `fillBorrowed`, with the key; with `keysOnly`, without the value. */
  fillBorrowedEntry(borrowed: BorrowedEntry, keysOnly: boolean): BorrowedEntry {
    borrowed.keyBytes = this.keyBytes
    borrowed.keyStart = this.keyStart
    borrowed.keyEnd = this.keyEnd
    this.fillBorrowed(borrowed)
    if (keysOnly) borrowed.valueEnd = borrowed.valueStart
    return borrowed
  }

  /** Takes over an entry that a scan found. */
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

  /** A copy of the record for the caller; with `keysOnly`, without the value. */
  copyEntry(keysOnly: boolean): Entry {
    const key = ownedCopy(this.keyBytes, this.keyStart, this.keyEnd)
    return entryOf(this, key, keysOnly ? noBytes : this.ownedValue())
  }

  ownedValue(): Uint8Array {
    return ownedCopy(this.valueBytes, this.valueStart, this.valueEnd)
  }

  /** With the `key` that was looked up: the record's own key may be in a block that is not decoded. */
  ownedEntry(key: Uint8Array): Entry {
    return entryOf(this, keptCopy(key, 0, key.length), this.ownedValue())
  }
}
