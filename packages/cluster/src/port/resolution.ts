/** How a bucket resolves concurrent writes. */
export type Resolution =
  /**
   * Last writer wins: the write with the latest timestamp is kept. The others are dropped, and counted in
   * `ResolutionCounters`.
   */
  | { readonly rule: 'lww' }
  /**
   * Concurrent values are kept as siblings for the client to merge. A write that would leave more than `siblingsMax` (1
   * to 255) is rejected.
   */
  | { readonly rule: 'siblings'; readonly siblingsMax: number }
  /** Keeps siblings, but the merge function called `name` combines them in every response. */
  | { readonly rule: 'merge'; readonly name: string; readonly siblingsMax: number }

export const lww: Resolution = { rule: 'lww' }

/** Counts values that were lost although no client had replaced them. */
export interface ResolutionCounters {
  /** Concurrent values that were dropped by last-writer-wins. */
  lwwLosses: number
  /** Merges that found two different writes with the same dot, which indicates corruption. */
  reusedDots: number
}
