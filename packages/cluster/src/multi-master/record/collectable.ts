import { unseenWrites } from './purged-values.js'
import { hasVisibleSibling } from './read-record.js'
import {
  expiresFlag,
  flagsAt,
  readExpiresAt,
  readSiblingEnd,
  readStampMs,
  siblingCountOf,
  siblingsAt,
  tombstoneFlag,
} from './record-format.js'
import { compareWinners } from './record-state.js'

/**
 * Whether a record may be purged: each sibling is timestamped up to `throughMs`, and is a tombstone or has expired by
 * then. `throughMs` is the timestamp up to which all replicas have every write. It may lie in the future, so a value
 * must also have expired by `wallMs`.
 */
export function isCollectable(record: Uint8Array, throughMs: number, wallMs = throughMs): boolean {
  return collectableAtMs(record) <= throughMs && (wallMs >= throughMs || !hasVisibleSibling(record, wallMs))
}

/**
 * Returns the timestamp up to which all replicas must have every write before the record may be purged (see
 * `isCollectable`). Returns Infinity if the record has a value that never expires.
 */
export function collectableAtMs(record: Uint8Array): number {
  let atMs = 0
  let at = siblingsAt(record)
  for (let left = siblingCountOf(record); left > 0; left--, at = readSiblingEnd(record, at)) {
    const flags = record[at + flagsAt]!
    if (!(flags & (tombstoneFlag | expiresFlag))) return Number.POSITIVE_INFINITY
    atMs = Math.max(atMs, readStampMs(record, at), flags & tombstoneFlag ? 0 : readExpiresAt(record, at))
  }
  return atMs
}

/**
 * Whether replacing the record `before` with `record` counts as a deletion, which must be accepted even on a full disk.
 * This is the case if `record` adds no sibling, or if the latest sibling that it adds is a tombstone, even when it adds
 * concurrent values too.
 */
export function isDeletion(record: Uint8Array, before: Uint8Array | undefined): boolean {
  return unseenWrites(record, before).sort(compareWinners).at(-1)?.tombstone !== false
}

/** Whether every sibling's timestamp is at most `throughMs`. */
export function isStampedUpTo(record: Uint8Array, throughMs: number): boolean {
  let at = siblingsAt(record)
  for (let left = siblingCountOf(record); left > 0; left--, at = readSiblingEnd(record, at))
    if (readStampMs(record, at) > throughMs) return false
  return true
}
