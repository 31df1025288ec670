import type { Now } from './now.js'

/** A write that appears only in the history. See `DerivedWrites.record`. */
export interface HistoryWrite {
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly tag: number
  readonly version: number
  /** Whether a nearly full disk accepts the write. */
  readonly isDeletion?: boolean
}

/** The strong partitions, as the log in which the changes of multi-master buckets are published. */
export interface HistoryJournal {
  /** Whether the partition's leader and a majority of its replicas are considered alive. */
  works(partition: number): boolean
  /** The first term of this node's uninterrupted leadership of the partition, or 0 if it is not serving as leader. */
  leadsSince(partition: number): number
  /**
   * Commits `writes` as one entry of the partition, if `leadsSince` is then still `term`. `done` is called in a later
   * turn. If it gets false, the entry may have been appended, but cannot follow that of a later call.
   */
  appendHistory(
    partition: number,
    term: number,
    writes: readonly HistoryWrite[],
    now: Now,
    done: (isCommitted: boolean) => void,
  ): void
}
