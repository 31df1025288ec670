import {
  decodeRecord,
  encodeRecord,
  flagsAt,
  readExpiresAt,
  readSibling,
  readSiblingEnd,
  readStampLogical,
  readStampMs,
  siblingCountOf,
  siblingsAt,
  tombstoneFlag,
} from './record-format.js'
import { compareWinners, type Sibling, sameRequest } from './record-state.js'

/**
 * The siblings that are neither deleted nor expired, the latest first. If there are none, the key is not found. Values
 * are views into the record.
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
  // A client's retry may have been minted by another owner than its first try.
  return visible.filter((each, i) => !visible.some((other, j) => j < i && sameRequest(other, each)))
}

export const isVisible = ({ tombstone, expiresAt }: Sibling, wallMs: number): boolean =>
  !tombstone && (expiresAt === 0 || expiresAt > wallMs)

/** Whether `visibleSiblings` would find one, without allocating. */
export function hasVisibleSibling(record: Uint8Array, wallMs: number): boolean {
  for (let at = siblingsAt(record); at < record.length; at = readSiblingEnd(record, at)) {
    const expiresAt = readExpiresAt(record, at)
    if ((record[at + flagsAt]! & tombstoneFlag) === 0 && (expiresAt === 0 || expiresAt > wallMs)) return true
  }
  return false
}

/**
 * The `version` of an answer: 48 bits of a hash over the dots and stamps of the visible siblings, or 0 if there are
 * none. It tells whether two answers have the same writes, not which one is newer.
 */
export function recordVersion(record: Uint8Array, wallMs: number): number {
  let high = 0
  let low = 0
  for (const { actor, counter, stampMs, stampLogical } of visibleSiblings(record, wallMs))
    for (const word of [actor / 2 ** 32, actor, counter, stampMs, stampLogical]) {
      high = Math.imul(high ^ (high >>> 15) ^ word, 0x85ebca6b)
      low = Math.imul(low ^ (low >>> 13) ^ word, 0xc2b2ae35)
    }
  return (high >>> 16) * 2 ** 32 + (low >>> 0)
}

/** The offset of the sibling with the latest stamp, which last-writer-wins chooses. */
export function latestSiblingAt(record: Uint8Array): number {
  let latest = siblingsAt(record)
  let at = latest
  for (let left = siblingCountOf(record); left > 1; left--) {
    at = readSiblingEnd(record, at)
    const byMs = readStampMs(record, at) - readStampMs(record, latest)
    // Siblings are in the order of their dots. Of equal stamps the greater dot wins.
    if (byMs > 0 || (byMs === 0 && readStampLogical(record, at) >= readStampLogical(record, latest))) latest = at
  }
  return latest
}

/** The latest stamp in the record, in milliseconds. */
export const recordTimestampMs = (record: Uint8Array): number => readStampMs(record, latestSiblingAt(record))

/** Whether the latest siblings of both records have the same dot and stamp. */
export function hasSameWinner(a: Uint8Array, b: Uint8Array): boolean {
  if (a === b) return true
  const aAt = latestSiblingAt(a)
  const bAt = latestSiblingAt(b)
  return Buffer.compare(a.subarray(aAt, aAt + flagsAt), b.subarray(bAt, bAt + flagsAt)) === 0
}

/** For a listing of keys: cuts the values of a long record to their first byte, in which the server keeps the type. */
export function withShortValues(record: Uint8Array): Uint8Array {
  if (record.length < 512) return record
  const { history, siblings } = decodeRecord(record)
  return encodeRecord({ history, siblings: siblings.map((each) => ({ ...each, value: each.value.subarray(0, 1) })) })
}

/** For the answer to a write, which does not repeat the only value. A small one costs less to send than to remove. */
export function withoutLargeValue(record: Uint8Array): Uint8Array {
  if (record.length < 512 || siblingCountOf(record) > 1) return record
  const { history, siblings } = decodeRecord(record)
  return encodeRecord({ history, siblings: [{ ...siblings[0]!, value: new Uint8Array(0) }] })
}
