import { Buffer } from 'node:buffer'
import { sameSlices } from '@caskade/engine'
import type { Resolution, ResolutionCounters } from '../../port/resolution.js'
import { compareStamps } from '../causality/hybrid-clock.js'
import {
  findCounter,
  leftKnowsMore,
  readActor,
  readCounter,
  vectorEntryBytes,
  vectorOrder,
} from '../causality/vector-bytes.js'
import { mergeByRule } from './merge-policy.js'
import {
  decodeRecord,
  encodeRecord,
  flagsAt,
  historyAt,
  historyEntriesOf,
  readStampLogical,
  readStampMs,
  readWrittenLogical,
  readWrittenMs,
  revisionFlag,
  siblingCountOf,
  siblingsAt,
} from './record-format.js'

export const sameBytes = (a: Uint8Array, b: Uint8Array): boolean => a.length === b.length && Buffer.compare(a, b) === 0

/**
 * Merges two records under the bucket's rule. Returns `a` or `b` itself if the result equals it, so that an identity
 * check shows the caller whether there is anything to write.
 */
export function mergeRecords(
  a: Uint8Array,
  b: Uint8Array,
  resolution: Resolution,
  counters?: ResolutionCounters,
): Uint8Array {
  if (replaces(b, a)) return b
  if (sameBytes(a, b) || replaces(a, b)) return a
  const merged = encodeRecord(mergeByRule(decodeRecord(a), decodeRecord(b), resolution, counters))
  if (sameBytes(merged, a)) return a
  return sameBytes(merged, b) ? b : merged
}

/**
 * Fast path of a merge, without decoding: returns true if `next` simply replaces `old`. That is the case if each record
 * has one sibling, and `next` has a later write or revision and has seen every write that `old` has.
 */
function replaces(next: Uint8Array, old: Uint8Array): boolean {
  if (siblingCountOf(next) !== 1 || siblingCountOf(old) !== 1) return false
  const at = siblingsAt(next)
  const oldAt = siblingsAt(old)
  const byStamp = compareStamps(
    readStampMs(next, at),
    readStampLogical(next, at),
    readStampMs(old, oldAt),
    readStampLogical(old, oldAt),
  )
  const isLater =
    findCounter(old, historyAt, historyEntriesOf(old), readActor(next, at)) < readCounter(next, at)
      ? byStamp > 0
      : byStamp >= 0 && isLaterRevision(next, at, old, oldAt)
  return (
    isLater &&
    vectorOrder(next, historyAt, historyEntriesOf(next), old, historyAt, historyEntriesOf(old)) === leftKnowsMore
  )
}

const isLaterRevision = (next: Uint8Array, at: number, old: Uint8Array, oldAt: number): boolean =>
  (next[at + flagsAt]! & revisionFlag) !== 0 &&
  sameSlices(next, at, at + vectorEntryBytes, old, oldAt, oldAt + vectorEntryBytes) &&
  compareStamps(
    readWrittenMs(next, at),
    readWrittenLogical(next, at),
    readWrittenMs(old, oldAt),
    readWrittenLogical(old, oldAt),
  ) > 0
