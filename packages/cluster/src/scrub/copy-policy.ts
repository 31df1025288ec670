import type { MemberNumber } from '../port/identity.js'
import { outlives, type RecordFingerprint } from './record-marks.js'

/** One replica's records of one partition in a key range, read at a single point in time. */
export interface CopyReading {
  /** The last entry that the replica had applied. `time` is 0 if unknown. */
  readonly applied: { readonly number: number; readonly time: number }
  /** A time in milliseconds since 1970. Records that expire by this time may be missing from `marks`. */
  readonly livesUntilMs: number
  readonly marks: readonly RecordFingerprint[]
}

/** Two reads of the same key range from one replica. All replicas are read once, and then all are read again. */
export interface ReplicaReadings {
  readonly member: MemberNumber
  readonly first: CopyReading
  readonly second: CopyReading
}

export interface CopyVerdict {
  /** The sorted keys whose records differ. Empty if the replicas are equal. */
  readonly keys: readonly string[]
  /** The replicas that differ from the majority. Empty if no majority agrees. */
  readonly wrong: readonly MemberNumber[]
  /**
   * Whether a replica that differs from the majority has a write that the majority is missing. Overwriting that replica
   * with the majority's records would then lose the write.
   */
  readonly mayLoseWrites: boolean
}

/**
 * Compares the replicas of a partition while writes continue. Returns `undefined` if a replica lags too far, in which
 * case the caller must read all replicas again.
 *
 * Replicas are generally read at different log positions, so their records need not be equal. The comparison uses this
 * rule instead: if a read finds a record, the record has existed ever since the log entry that wrote it. So an earlier
 * read of any replica that had applied that entry must have found the record too.
 */
export function judgeCopies(readings: readonly ReplicaReadings[]): CopyVerdict | undefined {
  const newest = Math.max(...readings.map(({ first }) => first.applied.number))
  if (readings.some(({ second }) => second.applied.number < newest)) return undefined
  const agree = (a: ReplicaReadings, b: ReplicaReadings) =>
    a === b || missingIn(a.first, b.second).length + missingIn(b.first, a.second).length === 0
  const votesOf = (replica: ReplicaReadings) => readings.filter((other) => agree(replica, other)).length
  const missing = readings.flatMap((a) => readings.flatMap((b) => (a === b ? [] : missingIn(a.first, b.second))))
  const keys = [...new Set(missing.map(({ key }) => key))].sort()
  const reference = readings.reduce((a, b) => (votesOf(b) > votesOf(a) ? b : a))
  if (2 * votesOf(reference) <= readings.length) return { keys, wrong: [], mayLoseWrites: false }
  const wrong = readings.filter((replica) => !agree(reference, replica))
  // Every replica agrees with `reference`, so report no difference. Two of the other replicas may still seem to differ
  // from each other, but only because a key was written while the replicas were being read.
  if (wrong.length === 0) return { keys: [], wrong: [], mayLoseWrites: false }
  const versions = new Map(reference.first.marks.map(({ key, version }) => [key, version]))
  const hasMore = ({ second }: ReplicaReadings) =>
    missingIn(reference.first, second).some(({ key, version }) => version > (versions.get(key) ?? 0))
  return { keys, wrong: wrong.map(({ member }) => member), mayLoseWrites: wrong.some(hasMore) }
}

/**
 * Compares two reads of a key range from different replicas. Returns the records in `later` that are missing from
 * `earlier`, although the replica behind `earlier` had already applied their writes.
 */
function missingIn(earlier: CopyReading, later: CopyReading): RecordFingerprint[] {
  const hashes = new Set(earlier.marks.map(({ hash }) => hash))
  const isSameEntry = earlier.applied.number === later.applied.number
  return later.marks.filter(
    ({ version, expiresAt, hash }) =>
      (isSameEntry || version <= earlier.applied.time) &&
      outlives(expiresAt, earlier.livesUntilMs) &&
      !hashes.has(hash),
  )
}
