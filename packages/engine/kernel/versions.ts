// Decides which record versions a flush or compaction keeps, given the open snapshots, range tombstones and expiry
// times. Mirrors visible-versions.ts and compaction-run.ts in src/lsm/compaction.
import { compare, copy } from './bytes'
import { faultField, faultOrder, refuse } from './host'
import { allocate } from './memory'
import { keyBytesMax, longValueBytesMin, metaDelete, Version } from './record'
import { write } from './table-writer'

@unmanaged
class DeletedRange {
  lower: usize
  lowerBytes: i32
  /** Address of the exclusive upper bound, or 0 if the range is unbounded. */
  upper: usize
  upperBytes: i32
  /** Address of the sequences of the range tombstones that cover this range, as ascending doubles. */
  sequences: usize
  count: i32
  next: usize
}

/** Address of the sequences of the open snapshots, as ascending doubles. */
let snapshots: usize = 0
let snapshotCount = 0
/**
 * Head of the linked list of `DeletedRange`s in ascending key order, or 0 if the list is empty. A range is unlinked
 * once the key of the record being processed is at or beyond its upper bound.
 */
let ranges: usize = 0
let now: i64 = 0
let droppableTo: i64 = 0
let lastKey: usize = 0
let lastKeyBytes = 0
let lastSequence: i64 = 0
let isKeyWritten = false

/**
 * Sets which record versions the next flush or compaction keeps. `sequences` lists the sequence numbers of the open
 * snapshots. Records that expire at or before `nowMs` become tombstones, and tombstones with a sequence number up to
 * `droppable` are dropped.
 */
export function beginVersions(sequences: usize, count: i32, nowMs: f64, droppable: f64): void {
  snapshots = sequences
  snapshotCount = count
  ranges = 0
  now = i64(nowMs)
  droppableTo = i64(droppable)
  lastKey = allocate(keyBytesMax)
  lastKeyBytes = 0
}

/** Adds a range tombstone fragment. Fragments must not overlap, and must be added in descending key order. */
export function addDeletedRange(
  lower: usize,
  lowerBytes: i32,
  upper: usize,
  upperBytes: i32,
  sequences: usize,
  count: i32,
): void {
  const range: DeletedRange = { lower, lowerBytes, upper, upperBytes, sequences, count, next: ranges }
  ranges = changetype<usize>(range)
}

/**
 * Writes a record to the output unless it is obsolete. Records must arrive in key order, newest version first. An
 * expired `record` is turned into a tombstone in place.
 */
export function addVersion(record: Version): void {
  if (!isWithinLimits(record)) refuse(record.run, record.key, faultField)
  const sequence = record.sequence
  const newer = lastSequence
  const order = compare(record.key, record.keyBytes, lastKey, lastKeyBytes)
  lastSequence = sequence
  if (order > 0) {
    lastKeyBytes = record.keyBytes
    copy(lastKey, record.key, record.keyBytes)
    isKeyWritten = false
  } else if (order < 0 || sequence > newer) refuse(record.run, record.key, faultOrder)
  else if (firstAtLeast(snapshots, snapshotCount, sequence) >= newer) return
  if (ranges !== 0 && isDeletedByRange(record)) return
  if (record.expiresAt !== 0 && record.expiresAt <= now && !(record.kindAndTag & metaDelete)) makeTombstone(record)
  if (record.kindAndTag & metaDelete && sequence <= droppableTo) return
  write(record, !isKeyWritten)
  isKeyWritten = true
}

function isWithinLimits(record: Version): bool {
  if (u32(record.keyBytes - 1) >= u32(keyBytesMax)) return false
  if (((record.sequence >>> 48) | ((record.expiresAt | record.stamp) >>> 53)) !== 0) return false
  return record.size < longValueBytesMin ? record.storedBytes <= record.size : record.storedBytes === record.size
}

function makeTombstone(record: Version): void {
  record.kindAndTag = metaDelete
  record.storedBytes = 0
  record.size = 0
  record.expiresAt = 0
  record.stamp = 0
}

const none: i64 = i64.MAX_VALUE

function firstAtLeast(sequences: usize, count: i32, least: i64): i64 {
  let low = 0
  for (let high = count; low < high;) {
    const middle = (low + high) >> 1
    if (load<f64>(sequences + 8 * middle) < f64(least)) low = middle + 1
    else high = middle
  }
  return low < count ? i64(load<f64>(sequences + 8 * low)) : none
}

/** Whether a newer range tombstone covers the record, with no snapshot between the two. */
function isDeletedByRange(record: Version): bool {
  let range = changetype<DeletedRange>(ranges)
  while (range.upper !== 0 && compare(range.upper, range.upperBytes, record.key, record.keyBytes) <= 0) {
    ranges = range.next
    if (ranges === 0) return false
    range = changetype<DeletedRange>(ranges)
  }
  if (compare(range.lower, range.lowerBytes, record.key, record.keyBytes) > 0) return false
  const deletion = firstAtLeast(range.sequences, range.count, record.sequence + 1)
  return deletion !== none && firstAtLeast(snapshots, snapshotCount, record.sequence) >= deletion
}
