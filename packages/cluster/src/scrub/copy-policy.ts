import type { MemberNumber } from '../port/identity.js'
import { outlives, type RecordFingerprint } from './record-marks.js'

/** What an owner had of one partition in a range of keys, at one moment. */
export interface CopyReading {
  /** The last entry that it had applied. A `time` of 0 is not known. */
  readonly applied: { readonly number: number; readonly time: number }
  /** Records that expire before this time may be missing. */
  readonly livesUntilMs: number
  readonly marks: readonly RecordFingerprint[]
}

/** Each owner was read twice: all of them once, and then all of them again. */
export interface ReplicaReadings {
  readonly member: MemberNumber
  readonly first: CopyReading
  readonly second: CopyReading
}

export interface CopyVerdict {
  /** The keys whose records differ, sorted. Empty: the copies are equal. */
  readonly keys: readonly string[]
  /** The owners that differ from the majority. Empty if no majority agrees. */
  readonly wrong: readonly MemberNumber[]
  /** A wrong copy has a write that the others lack. */
  readonly mayLoseWrites: boolean
}

/**
 * Compares the copies of a partition while writes go on. `undefined`: an owner is too far behind, so read them again.
 *
 * No two owners are read after the same entry. But if one owner has a record, then the record was there after every entry
 * since the one that wrote it. So an owner that was read after such an entry must have had it too.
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
  // One owner agrees with two that differ: the key was written between the readings.
  if (wrong.length === 0) return { keys: [], wrong: [], mayLoseWrites: false }
  const versions = new Map(reference.first.marks.map(({ key, version }) => [key, version]))
  const hasMore = ({ second }: ReplicaReadings) =>
    missingIn(reference.first, second).some(({ key, version }) => version > (versions.get(key) ?? 0))
  return { keys, wrong: wrong.map(({ member }) => member), mayLoseWrites: wrong.some(hasMore) }
}

/** The records of `later` that `earlier` must have had, and did not. */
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
