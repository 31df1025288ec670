import { covers, descends, emptyVector } from '../causality/version-vector.js'
import { isVisible } from './read-record.js'
import { decodeRecord, encodeRecord, readSiblingEnd, readStampMs, siblingsAt } from './record-format.js'
import { compareDots, compareWinners, type Sibling } from './record-state.js'

/** A replica's record of a key, and the timestamp up to which that replica has received every write. */
export interface RepairedRecord {
  readonly record: Uint8Array | undefined
  readonly repairedMs: number
}

/**
 * Returns the values of the record `received` that a replica has deleted and purged. That replica has the record `own`,
 * and has received every write up to `throughMs`. Expired values are left out, because a replica may purge them anyway.
 */
export function purgedValues(
  received: Uint8Array,
  own: Uint8Array | undefined,
  throughMs: number,
  wallMs: number,
): Sibling[] {
  if (!hasStampUpTo(received, throughMs)) return []
  return unseenSiblings(received, own).filter(
    (each) => each.stampMs <= throughMs && isVisible(each, Math.min(throughMs, wallMs)),
  )
}

/** Returns the siblings of the record `received` that the history of the record `own` does not cover. */
export function unseenSiblings(received: Uint8Array, own: Uint8Array | undefined): Sibling[] {
  const history = own === undefined ? emptyVector : decodeRecord(own).history
  return decodeRecord(received).siblings.filter(({ actor, counter }) => !covers(history, actor, counter))
}

/** Like `unseenSiblings`, but also returns the revisions that `own` lacks, although it has seen their origins. */
export function unseenWrites(received: Uint8Array, own: Uint8Array | undefined): Sibling[] {
  const { history, siblings } = decodeRecord(received)
  const known = own === undefined ? { history: emptyVector, siblings: [] } : decodeRecord(own)
  const lacksRevision = (each: Sibling): boolean =>
    each.revisedAt !== undefined &&
    !descends(known.history, history) &&
    !known.siblings.some((other) => compareDots(other, each) === 0 && compareWinners(other, each) >= 0)
  return siblings.filter((each) => !covers(known.history, each.actor, each.counter) || lacksRevision(each))
}

/**
 * Returns one replica's record without the values that at least as many replicas have purged as still have them, or
 * `undefined` if no sibling is left. `all` are the responses of the replicas to a read, including that one.
 */
export function withoutPurgedValues(
  record: Uint8Array,
  all: readonly RepairedRecord[],
  wallMs: number,
): Uint8Array | undefined {
  const purged = all.flatMap((each) => purgedValues(record, each.record, each.repairedMs, wallMs))
  if (purged.length === 0) return record
  const held = all.flatMap((each) => (each.record === undefined ? [] : decodeRecord(each.record).siblings))
  const countIn = (values: readonly Sibling[], value: Sibling): number =>
    values.filter((each) => compareDots(each, value) === 0).length
  const { history, siblings } = decodeRecord(record)
  const kept = siblings.filter((each) => countIn(purged, each) < countIn(held, each))
  if (kept.length === siblings.length) return record
  return kept.length === 0 ? undefined : encodeRecord({ history, siblings: kept })
}

function hasStampUpTo(record: Uint8Array, throughMs: number): boolean {
  for (let at = siblingsAt(record); at < record.length; at = readSiblingEnd(record, at))
    if (readStampMs(record, at) <= throughMs) return true
  return false
}
