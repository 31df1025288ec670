// Accumulates the record statistics for a table's properties and its manifest entry.
import { compare } from './bytes'
import { metaDelete, Version } from './record'

/** The statistics of the current table. src/lsm/kernel/kernel-output.ts reads the fields in this order. */
@unmanaged
class Counts {
  entries: i64
  tombstones: i64
  smallestSequence: i64
  largestSequence: i64
  keyBytes: i64
  valueBytes: i64
  soonestExpiry: i64
  baseStamp: i64
  olderVersions: i64
  derivedKeys: i64
}

const countsAt: usize = memory.data(offsetof<Counts>(), 8)
const counts: Counts = changetype<Counts>(countsAt)
let derivedLower: usize = 0
let derivedUpper: usize = 0
let derivedBytes = 0

/** Sets the key range of derived records (history and index entries). Both bounds must start with a zero byte. */
export function setDerivedKeys(lower: usize, upper: usize, boundBytes: i32): void {
  derivedLower = lower
  derivedUpper = upper
  derivedBytes = boundBytes
}

export function beginCounts(): void {
  memory.fill(countsAt, 0, offsetof<Counts>())
  counts.smallestSequence = i64.MAX_VALUE
}

export function countRecord(record: Version, isNewKey: bool): void {
  const tombstones = record.kindAndTag & metaDelete
  const expiresAt = record.expiresAt
  counts.entries++
  counts.tombstones += tombstones
  counts.keyBytes += record.keyBytes
  counts.valueBytes += record.size
  if (record.sequence < counts.smallestSequence) counts.smallestSequence = record.sequence
  if (record.sequence > counts.largestSequence) counts.largestSequence = record.sequence
  if (expiresAt !== 0 && (counts.soonestExpiry === 0 || expiresAt < counts.soonestExpiry))
    counts.soonestExpiry = expiresAt
  if (!isNewKey) counts.olderVersions++
  if (isDerived(record.key, record.keyBytes)) counts.derivedKeys += 1 - 2 * tombstones
}

function isDerived(key: usize, length: i32): bool {
  if (load<u8>(key) !== 0) return false
  return compare(key, length, derivedLower, derivedBytes) >= 0 && compare(key, length, derivedUpper, derivedBytes) < 0
}

/** Converts the counts to doubles in place, so that JavaScript can read them, and returns their address. */
export function countsAsDoubles(baseStamp: i64): usize {
  counts.baseStamp = baseStamp
  for (let at = countsAt; at < countsAt + offsetof<Counts>(); at += 8) store<f64>(at, f64(load<i64>(at)))
  return countsAt
}
