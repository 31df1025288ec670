import type { BorrowedEntry, BorrowedRecord } from './store.js'

/** Entries of one index. */
export interface QueryStepRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
  readonly after: Uint8Array | undefined
  readonly reverse: boolean
  /** At least 1. */
  readonly limit: number
  /** Of values. The record that reaches it is the last one. */
  readonly bytesMax: number
}

/** Gets what a step finds. It must not use the store, and all bytes are valid only during the call. */
export interface QueryStepSink {
  /** Absent: all entries are wanted. */
  wants?(entry: Pick<BorrowedEntry, 'keyBytes' | 'keyStart' | 'keyEnd' | 'expiresAt'>): boolean
  /** The key of the entry is `keys[entryStart, end)`, and that of its record `keys[keyStart, end)`. */
  take(keys: Uint8Array, entryStart: number, keyStart: number, end: number, record: BorrowedRecord): void
}

export interface QueryStepResult {
  /** The next page begins after this entry. `undefined`: nothing follows. */
  readonly last: Uint8Array | undefined
}

/** The name of the method behind `queryStep`, which is no part of a store's public interface. */
export const runQueryStep: unique symbol = Symbol('runQueryStep')

interface QueryStepStore {
  [runQueryStep]?(range: QueryStepRange, sink: QueryStepSink): QueryStepResult | undefined
}

/**
 * Reads entries of an index with their records, all of one moment, with a bounded amount of work.
 *
 * `undefined`: that is not possible now, or not in this store. Then the caller drops what the sink has got, and lists the range.
 */
export const queryStep = (store: object, range: QueryStepRange, sink: QueryStepSink): QueryStepResult | undefined =>
  (store as QueryStepStore)[runQueryStep]?.(range, sink)
