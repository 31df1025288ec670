import { covers, emptyVector } from '../causality/version-vector.js'
import { isVisible } from './read-record.js'
import {
  decodeRecord,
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
 * Whether the record contains only writes that were deleted or have expired by `throughMs`: each sibling is stamped up
 * to that time, and is a tombstone or expired by then. This depends on the record and on `throughMs` alone, which is
 * the same for all owners. So all owners decide alike, whatever their clocks say.
 */
export const isCollectable = (record: Uint8Array, throughMs: number): boolean => collectableAtMs(record) <= throughMs

/** The lowest `throughMs` with which the record is collectable. Infinity: it has a value that does not expire. */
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

/** Whether `received` has a value that `local` has not seen, stamped up to `throughMs` and not expired by then. */
export function hasUnseenValueUpTo(received: Uint8Array, local: Uint8Array | undefined, throughMs: number): boolean {
  const history = local === undefined ? emptyVector : decodeRecord(local).history
  return decodeRecord(received).siblings.some(
    (each) => each.stampMs <= throughMs && isVisible(each, throughMs) && !covers(history, each.actor, each.counter),
  )
}

/**
 * Whether storing `record` in place of `before` is a deletion, which a full disk must not refuse. A new tombstone may bring
 * concurrent values along.
 */
export function isDeletion(record: Uint8Array, before: Uint8Array | undefined): boolean {
  const history = before === undefined ? emptyVector : decodeRecord(before).history
  const added = decodeRecord(record).siblings.filter(({ actor, counter }) => !covers(history, actor, counter))
  return added.sort(compareWinners).at(-1)?.tombstone !== false
}

/** Whether every sibling is stamped up to `throughMs`. */
export function isStampedUpTo(record: Uint8Array, throughMs: number): boolean {
  let at = siblingsAt(record)
  for (let left = siblingCountOf(record); left > 0; left--, at = readSiblingEnd(record, at))
    if (readStampMs(record, at) > throughMs) return false
  return true
}
