/** Statistics of the records in a data file. */
export interface DataSummary {
  records: number
  /** Total size of all records, as computed by `recordFrameBytes`. */
  bytes: number
  tombstones: number
  /** The lowest sequence in the file, or 0 if it has no records. */
  smallestSequence: number
  largestSequence: number
  /**
   * Bytes of the records that have an expiry. `expiresFrom` and `expiresBy` are their earliest and latest expiry times.
   */
  expiringBytes: number
  expiresFrom: number
  expiresBy: number
}

export const emptySummary = (): DataSummary => ({
  records: 0,
  bytes: 0,
  tombstones: 0,
  smallestSequence: 0,
  largestSequence: 0,
  expiringBytes: 0,
  expiresFrom: 0,
  expiresBy: 0,
})

/** Adds a record to a summary. Sequences may arrive in any order, as they do in merge outputs. */
export function addToSummary(
  summary: DataSummary,
  sequence: number,
  isTombstone: boolean,
  bytes: number,
  expiresAt: number,
): void {
  summary.records++
  summary.bytes += bytes
  if (isTombstone) summary.tombstones++
  if (summary.smallestSequence === 0 || sequence < summary.smallestSequence) summary.smallestSequence = sequence
  if (sequence > summary.largestSequence) summary.largestSequence = sequence
  if (expiresAt === 0) return
  summary.expiringBytes += bytes
  if (summary.expiresFrom === 0 || expiresAt < summary.expiresFrom) summary.expiresFrom = expiresAt
  if (expiresAt > summary.expiresBy) summary.expiresBy = expiresAt
}
