import type { BorrowedEntry, BorrowedRecord } from './store.js'

/** A range of entries in one index, with limits on the result page. */
export interface QueryStepRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
  readonly after: Uint8Array | undefined
  readonly reverse: boolean
  /** Maximum number of records, at least 1. */
  readonly limit: number
  /** Limit on the bytes of values. The record that reaches the limit is the page's last. */
  readonly bytesMax: number
}

/**
 * Receives the results of an index query from `queryStep`. Its methods must not call the store, and the bytes that they
 * receive are valid only during the call.
 */
export interface QueryStepSink {
  /** Filters index entries before their records are read. If absent, all entries are accepted. */
  wants?(entry: Pick<BorrowedEntry, 'keyBytes' | 'keyStart' | 'keyEnd' | 'expiresAt'>): boolean
  /**
   * Receives one result. The index entry's key is `keys[entryStart, end)`, and the record's key is
   * `keys[keyStart, end)`.
   */
  take(keys: Uint8Array, entryStart: number, keyStart: number, end: number, record: BorrowedRecord): void
}

export interface QueryStepResult {
  /** Key of the index entry after which the next page begins, or `undefined` if this is the last page. */
  readonly last: Uint8Array | undefined
}

/**
 * Key of the store method that implements `queryStep`. A symbol keeps the method out of the store's public interface.
 */
export const runQueryStep: unique symbol = Symbol('runQueryStep')

interface QueryStepStore {
  [runQueryStep]?(range: QueryStepRange, sink: QueryStepSink): QueryStepResult | undefined
}

/**
 * Fast path of index queries: reads index entries and their records in one synchronous step, with bounded work.
 *
 * Returns `undefined` if the store does not support the fast path or cannot use it now. The caller must then discard
 * what the sink has received, and scan the range instead.
 */
export const queryStep = (store: object, range: QueryStepRange, sink: QueryStepSink): QueryStepResult | undefined =>
  (store as QueryStepStore)[runQueryStep]?.(range, sink)
