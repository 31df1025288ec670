/** How a bucket resolves concurrent writes. */
export type Resolution =
  /** The write with the latest stamp stays. The others are lost, and counted in `ResolutionCounters`. */
  | { readonly rule: 'lww' }
  /** All are kept for the client to merge. A write that would leave more than `siblingsMax` (1 to 255) is refused. */
  | { readonly rule: 'siblings'; readonly siblingsMax: number }
  /** As `siblings`, but the merge function with this name combines the values in every answer. */
  | { readonly rule: 'merge'; readonly name: string; readonly siblingsMax: number }

export const lww: Resolution = { rule: 'lww' }

/** Counts values that were lost although no client had replaced them. */
export interface ResolutionCounters {
  /** Concurrent values that were dropped by last-writer-wins. */
  lwwLosses: number
  /** Merges that found two different writes with the same dot, which means that data is corrupt. */
  reusedDots: number
}
