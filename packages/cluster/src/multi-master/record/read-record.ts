import { sameSlices } from '@caskade/engine'
import { descends } from '../causality/version-vector.js'
import {
  decodeRecord,
  encodeRecord,
  flagsAt,
  readExpiresAt,
  readSibling,
  readSiblingEnd,
  readStampLogical,
  readStampMs,
  readValueStart,
  readWrittenMs,
  siblingCountOf,
  siblingsAt,
  tombstoneFlag,
} from './record-format.js'
import { compareWinners, hasDot, type Sibling, sameRequest, writtenAtOf } from './record-state.js'

/**
 * Returns the siblings that are neither deleted nor expired, the latest first. If there are none, the key counts as
 * absent. Values are views into the record.
 */
export function visibleSiblings(record: Uint8Array, wallMs: number): Sibling[] {
  const visible: Sibling[] = []
  let at = siblingsAt(record)
  for (let left = siblingCountOf(record); left > 0; left--, at = readSiblingEnd(record, at)) {
    const sibling = readSibling(record, at)
    if (isVisible(sibling, wallMs)) visible.push(sibling)
  }
  if (visible.length < 2) return visible
  visible.sort((a, b) => compareWinners(b, a))
  // Deduplicate by request id, because a client's retry may have been applied by a different replica than its first
  // attempt.
  return visible.filter((each, i) => !visible.some((other, j) => j < i && sameRequest(other, each)))
}

export const isVisible = ({ tombstone, expiresAt }: Sibling, wallMs: number): boolean =>
  !tombstone && (expiresAt === 0 || expiresAt > wallMs)

/**
 * Whether the record has a sibling that is neither deleted nor expired. Unlike `visibleSiblings`, this does not
 * allocate.
 */
export function hasVisibleSibling(record: Uint8Array, wallMs: number): boolean {
  for (let at = siblingsAt(record); at < record.length; at = readSiblingEnd(record, at)) {
    const expiresAt = readExpiresAt(record, at)
    if ((record[at + flagsAt]! & tombstoneFlag) === 0 && (expiresAt === 0 || expiresAt > wallMs)) return true
  }
  return false
}

/** Returns the time at which the record's last value expires, or 0 if it has no value, or one without an expiry. */
export function recordExpiresAt(record: Uint8Array): number {
  let last = 0
  for (let at = siblingsAt(record); at < record.length; at = readSiblingEnd(record, at)) {
    if (record[at + flagsAt]! & tombstoneFlag) continue
    const expiresAt = readExpiresAt(record, at)
    if (expiresAt === 0) return 0
    last = Math.max(last, expiresAt)
  }
  return last
}

/**
 * Returns the `version` that clients see: a 48-bit hash of the dots and timestamps of the siblings that are neither
 * deleted nor expired, or 0 if there are none. Versions can be compared for equality, but do not show which record is
 * newer.
 */
export function recordVersion(record: Uint8Array, wallMs: number): number {
  let high = 0
  let low = 0
  for (const sibling of visibleSiblings(record, wallMs)) {
    const { stampMs, stampLogical } = writtenAtOf(sibling)
    for (const word of [sibling.actor / 2 ** 32, sibling.actor, sibling.counter, stampMs, stampLogical]) {
      high = Math.imul(high ^ (high >>> 15) ^ word, 0x85ebca6b)
      low = Math.imul(low ^ (low >>> 13) ^ word, 0xc2b2ae35)
    }
  }
  return (high >>> 16) * 2 ** 32 + (low >>> 0)
}

/** Returns the offset of the sibling with the latest timestamp, which is the winner under last-write-wins. */
export function latestSiblingAt(record: Uint8Array): number {
  let latest = siblingsAt(record)
  let at = latest
  for (let left = siblingCountOf(record); left > 1; left--) {
    at = readSiblingEnd(record, at)
    const byMs = readStampMs(record, at) - readStampMs(record, latest)
    // Siblings are sorted by dot, so `>=` lets the greater dot win if timestamps are equal.
    if (byMs > 0 || (byMs === 0 && readStampLogical(record, at) >= readStampLogical(record, latest))) latest = at
  }
  return latest
}

/** Returns the time at which the record's latest sibling was written or revised, in milliseconds. */
export const recordTimestampMs = (record: Uint8Array): number => readWrittenMs(record, latestSiblingAt(record))

/** Whether the latest siblings of both records have the same dot and timestamp, whatever their revisions. */
export function hasSameWinner(a: Uint8Array, b: Uint8Array): boolean {
  if (a === b) return true
  const aAt = latestSiblingAt(a)
  const bAt = latestSiblingAt(b)
  return Buffer.compare(a.subarray(aAt, aAt + flagsAt), b.subarray(bAt, bAt + flagsAt)) === 0
}

/**
 * Returns the size of a record's head, or 0 if it has several siblings. The head is all but the value, and identifies
 * the record, because no two writes have the same dot.
 */
export const headBytesOf = (record: Uint8Array): number =>
  siblingCountOf(record) === 1 ? readValueStart(record, siblingsAt(record)) : 0

/** Whether the record has exactly this head, which may be any bytes. */
export const hasHead = (record: Uint8Array, head: Uint8Array): boolean =>
  headBytesOf(record) === head.length && sameSlices(record, 0, head.length, head, 0, head.length)

/** Whether the record has all siblings of the other one. */
export function hasSiblingsOf(record: Uint8Array, other: Uint8Array): boolean {
  const state = decodeRecord(record)
  return decodeRecord(other).siblings.every((each) => hasDot(state, each))
}

/** Whether the record has seen and replaced all siblings of the other one. */
export function supersedes(record: Uint8Array, other: Uint8Array): boolean {
  const [state, replaced] = [decodeRecord(record), decodeRecord(other)]
  return descends(state.history, replaced.history) && !replaced.siblings.some((each) => hasDot(state, each))
}

/**
 * Shrinks a large record for a key listing or a head-only read by truncating each value to its first byte, in which the
 * server stores the value's type. The result must not be stored or merged.
 */
export function withShortValues(record: Uint8Array): Uint8Array {
  if (record.length < 512) return record
  const { history, siblings } = decodeRecord(record)
  return encodeRecord({ history, siblings: siblings.map((each) => ({ ...each, value: each.value.subarray(0, 1) })) })
}

/** Whether `withShortValues` may have truncated a value of this record. */
export function mayBeShortened(record: Uint8Array): boolean {
  let longest = 0
  for (let at = siblingsAt(record); at < record.length; at = readSiblingEnd(record, at))
    longest = Math.max(longest, readSiblingEnd(record, at) - readValueStart(record, at))
  return longest === 1
}

/** Whether the record has seen all writes that the other one has. */
export const hasSeenAllOf = (record: Uint8Array, other: Uint8Array): boolean =>
  descends(decodeRecord(record).history, decodeRecord(other).history)

/**
 * Strips the value from a large single-sibling record, because the response to a write need not echo it. Small values
 * are cheaper to send than to strip.
 */
export function withoutLargeValue(record: Uint8Array): Uint8Array {
  if (record.length < 512 || siblingCountOf(record) > 1) return record
  const { history, siblings } = decodeRecord(record)
  return encodeRecord({ history, siblings: [{ ...siblings[0]!, value: new Uint8Array(0) }] })
}
