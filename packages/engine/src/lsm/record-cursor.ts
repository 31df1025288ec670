import type { BorrowedEntry, Entry } from '../interface/store.js'
import type { RecordFields } from '../log/record.js'
import type { ScanLoads } from './scan-loads.js'

/**
 * An iterator over a sorted run of records, ordered by ascending key (bytewise) and then by descending sequence. The
 * record fields are meaningful only while `valid` is true. Moving the cursor does not allocate, except when it enters
 * another table.
 */
export interface RecordCursor extends RecordFields {
  valid: boolean
  /** A `DataView` of `keyBytes`. */
  readonly keyView: DataView
  /** Returns a copy of the record that the caller owns. `keysOnly` omits the value. */
  copyEntry(keysOnly: boolean): Entry
  /** Fills `borrowed` with the record and returns it. `keysOnly` omits the value. */
  fillBorrowedEntry(borrowed: BorrowedEntry, keysOnly: boolean): BorrowedEntry
  /** Whether the record before this one in the run is a newer version of the same key. */
  repeatsKey(): boolean
  first(): void
  last(): void
  /** Moves to the first record whose key is >= `source[start, end)`. */
  seek(source: Uint8Array, start: number, end: number): void
  /**
   * Starts loading what a scan needs to seek to `bound`, or without it to the scan's first record. From then on, the
   * cursor loads ahead as it moves. Table cursors implement it. The current record is lost, so a seek must follow.
   */
  loadSeek?(bound: Uint8Array | undefined, loads: ScanLoads): void
  next(): void
  /**
   * Like `next`, but skips all older versions of the current key. Memtable cursors implement it, because memtables keep
   * every version.
   */
  nextKey?(): void
  previous(): void
  /**
   * Like `previous`, but skips the current key's versions except the newest one up to `sequenceMax`. Memtable cursors
   * implement it.
   */
  previousVisible?(sequenceMax: number): void
}

/** Moves a cursor to the last record whose key is less than `bound`. */
export function seekBefore(cursor: RecordCursor, bound: Uint8Array): void {
  cursor.seek(bound, 0, bound.length)
  if (cursor.valid) cursor.previous()
  else cursor.last()
}
