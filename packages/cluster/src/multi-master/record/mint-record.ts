import { Buffer } from 'node:buffer'
import type { Actor } from '../../port/identity.js'
import type { Resolution } from '../../port/resolution.js'
import { compareStamps, type HybridClock } from '../causality/hybrid-clock.js'
import { copyEntries, readActor, readCounter, vectorEntryBytes, writeEntry } from '../causality/vector-bytes.js'
import { counterOf, covers, descends, emptyVector, joinVectors, withDot } from '../causality/version-vector.js'
import { type Context, decodeContext, hasSeenRecord } from './context-format.js'
import { isVisible, latestSiblingAt } from './read-record.js'
import { RecordError } from './record-error.js'
import {
  checkMintable,
  decodeRecord,
  encodedSiblingBytes,
  encodeRecord,
  expiresAtMax,
  historyAt,
  historyEntriesOf,
  isRequest,
  readSiblingEnd,
  readStampLogical,
  readStampMs,
  siblingCountOf,
  siblingsAt,
  writeRecordHead,
  writeSibling,
} from './record-format.js'
import { compareDots, type RecordState, type Sibling } from './record-state.js'

/** A write as the client requested it. */
export interface NewWrite {
  /** Empty for a tombstone. */
  value: Uint8Array
  tombstone: boolean
  /**
   * Milliseconds since 1970. 0: never. Larger values than the format allows (the year 10889) are reduced to its
   * maximum.
   */
  expiresAt: number
  requestHigh: number
  requestLow: number
}

/** The actor that mints, and the settings of the bucket. Reused for all writes. */
export interface Mint {
  actor: Actor
  /** New counters are greater. The actor may have used those up to here for a record that is collected. */
  counterFloor?: number
  clock: HybridClock
  resolution: Resolution
}

/**
 * Returns the record after a write. An owner of the partition mints it on top of its own record. The write replaces
 * what the context covers (under `lww`: everything) and stays beside the rest. If the record already contains this
 * request, the write is a retry, and `existing` itself is returned.
 *
 * Throws CASKADE_TOO_MANY_SIBLINGS, CASKADE_BAD_CONTEXT, and CASKADE_CLOCK_SKEW if the context's stamp is too far ahead.
 */
export function mintRecord(
  existing: Uint8Array | undefined,
  context: Uint8Array | undefined,
  write: NewWrite,
  mint: Mint,
  wallMs: number,
): Uint8Array {
  const isBlind = context === undefined
  if (existing !== undefined && (isBlind ? mint.resolution.rule === 'lww' : hasSeenRecord(context, existing)))
    return overwrite(existing, write, mint, wallMs)
  const before: RecordState = existing === undefined ? { history: emptyVector, siblings: [] } : decodeRecord(existing)
  if (existing !== undefined && holdsRequest(before, write)) return existing
  const seen = isBlind ? undefined : acceptContext(decodeContext(context), before, mint, wallMs)
  return encodeRecord(mintState(before, seen, write, mint, wallMs))
}

const holdsRequest = ({ siblings }: RecordState, { requestHigh, requestLow }: NewWrite) =>
  (requestHigh | requestLow) !== 0 &&
  siblings.some((each) => each.requestHigh === requestHigh && each.requestLow === requestLow)

/**
 * Checks a context. It may cover writes of other actors that this replica has not received yet, but not unknown writes
 * of this actor itself. If it covers nothing new, its stamp is ignored: the record's own stamps are at least as late.
 */
export function acceptContext(
  context: Context,
  before: RecordState,
  { actor, counterFloor = 0, clock }: Mint,
  wallMs: number,
): Context {
  if (counterOf(context.history, actor) > Math.max(counterFloor, counterOf(before.history, actor)))
    throw new RecordError(
      'CASKADE_BAD_CONTEXT',
      'the context covers writes that this node never made: read the key again',
    )
  if (descends(before.history, context.history)) return { ...context, stampMs: 0, stampLogical: 0 }
  if (!clock.observe(context.stampMs, context.stampLogical, wallMs))
    throw new RecordError(
      'CASKADE_CLOCK_SKEW',
      `the context is ${context.stampMs - wallMs} ms ahead of this node's clock: synchronize the clocks of the nodes`,
    )
  return context
}

/**
 * `mintRecord` for decoded records. The new dot's counter is greater than any that this actor has used for the key.
 */
export function mintState(
  before: RecordState,
  context: Context | undefined,
  write: NewWrite,
  { actor, counterFloor = 0, clock, resolution }: Mint,
  wallMs: number,
): RecordState {
  // The new stamp must be later than all stamps in the record, even if the write does not replace them. Otherwise
  // last-writer-wins could prefer a value that this write replaces.
  let latest: Pick<Sibling, 'stampMs' | 'stampLogical'> = context ?? { stampMs: 0, stampLogical: 0 }
  for (const each of before.siblings)
    if (compareStamps(each.stampMs, each.stampLogical, latest.stampMs, latest.stampLogical) > 0) latest = each
  clock.tick(wallMs, latest.stampMs, latest.stampLogical)
  const seen = context === undefined ? before.history : joinVectors(before.history, context.history)
  const counter = Math.max(counterFloor, counterOf(seen, actor)) + 1
  const sibling = siblingOf(write, actor, counter, clock)
  const history = withDot(seen, actor, counter)
  checkMintable(counter, history.length / 2)
  if (resolution.rule === 'lww') return { history, siblings: [sibling] }
  let kept = before.siblings.filter(
    (each) => context === undefined || !covers(context.history, each.actor, each.counter),
  )
  if (kept.length >= resolution.siblingsMax) kept = kept.filter((each) => isVisible(each, wallMs))
  if (kept.length >= resolution.siblingsMax)
    throw new RecordError('CASKADE_TOO_MANY_SIBLINGS', `the key has ${kept.length} other siblings`)
  return { history, siblings: [...kept, sibling].sort(compareDots) }
}

function siblingOf(write: NewWrite, actor: Actor, counter: number, clock: HybridClock): Sibling {
  return {
    actor,
    counter,
    stampMs: clock.stampMs,
    stampLogical: clock.stampLogical,
    expiresAt: Math.min(write.expiresAt, expiresAtMax),
    tombstone: write.tombstone,
    requestHigh: write.requestHigh,
    requestLow: write.requestLow,
    value: write.value,
  }
}

/**
 * `mintRecord` for a write that replaces the whole record, which is the usual case: a put without a context under
 * last-writer-wins, or a write whose context covers exactly the record. It copies and patches the bytes of the history.
 */
function overwrite(
  existing: Uint8Array,
  write: NewWrite,
  { actor, counterFloor = 0, clock }: Mint,
  wallMs: number,
): Uint8Array {
  let at = siblingsAt(existing)
  for (let left = siblingCountOf(existing); left > 0; left--, at = readSiblingEnd(existing, at))
    if (isRequest(existing, at, write.requestHigh, write.requestLow)) return existing
  const latest = latestSiblingAt(existing)
  clock.tick(wallMs, readStampMs(existing, latest), readStampLogical(existing, latest))
  const entries = historyEntriesOf(existing)
  let entry = historyAt
  const end = historyAt + entries * vectorEntryBytes
  while (entry < end && readActor(existing, entry) < actor) entry += vectorEntryBytes
  const known = entry < end && readActor(existing, entry) === actor
  const counter = Math.max(counterFloor, known ? readCounter(existing, entry) : 0) + 1
  checkMintable(counter, entries + 1)
  const sibling = siblingOf(write, actor, counter, clock)
  const behind = known ? entry + vectorEntryBytes : entry
  const bytes = Buffer.allocUnsafe(end + (known ? 0 : vectorEntryBytes) + encodedSiblingBytes(sibling))
  writeRecordHead(bytes, known ? entries : entries + 1, 1)
  copyEntries(existing, historyAt, entry, bytes, historyAt)
  const after = writeEntry(bytes, entry, actor, counter)
  writeSibling(bytes, copyEntries(existing, behind, end, bytes, after), sibling)
  return bytes
}
