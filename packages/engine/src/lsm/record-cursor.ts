import type { RecordFields } from '../log/record.js'
import type { BorrowedEntry, Entry } from '../store.js'

/**
 * A position in a sorted run of records: keys ascend bytewise, and sequences of the same key descend (newest first).
 * The fields mean something only while `valid`. Moving it does not allocate, except to begin with the next table.
 */
export interface RecordCursor extends RecordFields {
  valid: boolean
  /** Over `keyBytes`. */
  readonly keyView: DataView
  /** A copy of the record for the caller; with `keysOnly`, without the value. */
  copyEntry(keysOnly: boolean): Entry
  /** Fills `borrowed` with the record, and returns it; with `keysOnly`, without the value. */
  fillBorrowedEntry(borrowed: BorrowedEntry, keysOnly: boolean): BorrowedEntry
  /** Whether the record before this one in the run is a newer version of the same key. */
  repeatsKey(): boolean
  first(): void
  last(): void
  /** To the first record whose key is >= `source[start, end)`. */
  seek(source: Uint8Array, start: number, end: number): void
  next(): void
  /** As `next`, past all older versions of the key. Memtables have it, because they keep every version. */
  nextKey?(): void
  previous(): void
  /** As `previous`, past the versions of the key but the newest one up to `sequenceMax`. Memtables have it. */
  previousVisible?(sequenceMax: number): void
}

/** Moves a cursor to the last record whose key is less than `bound`. */
export function seekBefore(cursor: RecordCursor, bound: Uint8Array): void {
  cursor.seek(bound, 0, bound.length)
  if (cursor.valid) cursor.previous()
  else cursor.last()
}
