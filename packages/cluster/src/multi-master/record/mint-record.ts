import { Buffer } from 'node:buffer'
import type { Origin, Stamp } from '../../port/client-request.js'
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
  hasRequestId,
  historyAt,
  historyEntriesOf,
  readSiblingEnd,
  readWrittenLogical,
  readWrittenMs,
  siblingCountOf,
  siblingsAt,
  writeRecordHeader,
  writeSibling,
} from './record-format.js'
import { compareDots, type RecordState, type Sibling, writtenAtOf } from './record-state.js'

/** A write as the client requested it. */
export interface NewWrite {
  /** The value to write. Empty for a tombstone. */
  value: Uint8Array
  tombstone: boolean
  /**
   * Expiry time in milliseconds since 1970, or 0 for no expiry. Times beyond the format's maximum (the year 10889) are
   * clamped.
   */
  expiresAt: number
  requestHigh: number
  requestLow: number
  /** Whether a write without a context overwrites all siblings, as it does under `lww`. */
  replacesAll?: boolean | undefined
  /** See `Sibling.isEventual`. */
  isEventual?: true | undefined
}

/** Issues the timestamps of new writes. */
export interface StampSource extends Pick<HybridClock, 'stampMs' | 'stampLogical' | 'tick' | 'observe'> {
  /** Present if the write is a revision. It keeps the dot of its origin, if it has one. */
  readonly revision?: { readonly origin: Origin; readonly revisedAt: Stamp }
}

/**
 * The inputs for assigning a write's dot and timestamp: the writer's identity and clock, and the bucket's conflict
 * rule. One object is reused for all writes.
 */
export interface MintParams {
  actor: Actor
  /**
   * New dots get counters above this floor. The actor may have used lower counters in a record that has since been
   * purged.
   */
  counterFloor?: number
  clock: StampSource
  resolution: Resolution
}

/**
 * Applies a client's write to a replica's own record, and returns the new record. Minting assigns the write its dot and
 * timestamp. The write overwrites the siblings that the context covers (under `lww`, all of them), and keeps the
 * others. If the record already contains the request id, the write is a retry, and `existing` itself is returned.
 *
 * Throws CASKADE_TOO_MANY_SIBLINGS, CASKADE_BAD_CONTEXT, or CASKADE_CLOCK_SKEW if the context's timestamp is too far in
 * the future.
 */
export function mintRecord(
  existing: Uint8Array | undefined,
  context: Uint8Array | undefined,
  write: NewWrite,
  params: MintParams,
  wallMs: number,
): Uint8Array {
  const isBlind = context === undefined
  const blindReplaces = params.resolution.rule === 'lww' || write.replacesAll === true
  if (existing !== undefined && (isBlind ? blindReplaces : hasSeenRecord(context, existing)))
    return overwrite(existing, write, params, wallMs)
  const before: RecordState = existing === undefined ? { history: emptyVector, siblings: [] } : decodeRecord(existing)
  if (existing !== undefined && containsRequest(before, write)) return existing
  const seen = isBlind ? undefined : acceptContext(decodeContext(context), before, params, wallMs)
  return encodeRecord(mintState(before, seen, write, params, wallMs))
}

const containsRequest = ({ siblings }: RecordState, { requestHigh, requestLow }: NewWrite) =>
  (requestHigh | requestLow) !== 0 &&
  siblings.some((each) => each.requestHigh === requestHigh && each.requestLow === requestLow)

/**
 * Validates a client's causal context. The context may cover writes of other nodes that this replica has not received
 * yet. It is rejected if it covers a write by this replica that this replica never made. If the record already covers
 * the context, the context's timestamp is ignored, because the record's own timestamps are at least as late.
 */
export function acceptContext(
  context: Context,
  before: RecordState,
  { actor, counterFloor = 0, clock }: MintParams,
  wallMs: number,
): Context {
  if (counterOf(context.history, actor) > Math.max(counterFloor, counterOf(before.history, actor)))
    throw new RecordError(
      'CASKADE_BAD_CONTEXT',
      'the context is not valid, because it refers to writes that do not exist: read the key again',
    )
  if (descends(before.history, context.history)) return { ...context, stampMs: 0, stampLogical: 0 }
  if (!clock.observe(context.stampMs, context.stampLogical, wallMs))
    throw new RecordError(
      'CASKADE_CLOCK_SKEW',
      `the timestamp in the causal context is ${context.stampMs - wallMs} ms ahead of this node's clock: ` +
        'synchronize the clocks of the nodes',
    )
  return context
}

/**
 * Applies a write to a decoded record, like `mintRecord`. The new dot's counter exceeds any that this actor has used
 * for the key.
 */
export function mintState(
  before: RecordState,
  context: Context | undefined,
  write: NewWrite,
  { actor, counterFloor = 0, clock, resolution }: MintParams,
  wallMs: number,
): RecordState {
  // The new timestamp must exceed all timestamps in the record, even those of siblings that the write keeps. Otherwise
  // last-write-wins could prefer a value that this write overwrites.
  let latest: Stamp = context ?? { stampMs: 0, stampLogical: 0 }
  for (const each of before.siblings.map(writtenAtOf))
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
    throw new RecordError(
      'CASKADE_TOO_MANY_SIBLINGS',
      `the write would exceed siblingsMax, because the key already has ${kept.length} siblings that it does ` +
        'not replace',
    )
  return { history, siblings: [...kept, sibling].sort(compareDots) }
}

function siblingOf(write: NewWrite, actor: Actor, counter: number, clock: StampSource): Sibling {
  const { revision } = clock
  const origin = revision?.origin.actor ? revision.origin : undefined
  return {
    actor: origin?.actor ?? actor,
    counter: origin?.counter ?? counter,
    stampMs: clock.stampMs,
    stampLogical: clock.stampLogical,
    revisedAt: revision?.revisedAt,
    isEventual: write.isEventual,
    expiresAt: Math.min(write.expiresAt, expiresAtMax),
    tombstone: write.tombstone,
    requestHigh: write.requestHigh,
    requestLow: write.requestLow,
    value: write.value,
  }
}

/**
 * Fast path of `mintRecord` for a write that overwrites all siblings: a put without a causal context under
 * last-write-wins, or a write whose context matches the record exactly. It copies and patches the encoded version
 * vector without decoding it.
 */
function overwrite(
  existing: Uint8Array,
  write: NewWrite,
  { actor, counterFloor = 0, clock }: MintParams,
  wallMs: number,
): Uint8Array {
  let at = siblingsAt(existing)
  for (let left = siblingCountOf(existing); left > 0; left--, at = readSiblingEnd(existing, at))
    if (hasRequestId(existing, at, write.requestHigh, write.requestLow)) return existing
  const latest = latestSiblingAt(existing)
  clock.tick(wallMs, readWrittenMs(existing, latest), readWrittenLogical(existing, latest))
  const entries = historyEntriesOf(existing)
  let entry = historyAt
  const end = historyAt + entries * vectorEntryBytes
  while (entry < end && readActor(existing, entry) < actor) entry += vectorEntryBytes
  const hasEntry = entry < end && readActor(existing, entry) === actor
  const counter = Math.max(counterFloor, hasEntry ? readCounter(existing, entry) : 0) + 1
  checkMintable(counter, entries + 1)
  const sibling = siblingOf(write, actor, counter, clock)
  const restAt = hasEntry ? entry + vectorEntryBytes : entry
  const bytes = Buffer.allocUnsafe(end + (hasEntry ? 0 : vectorEntryBytes) + encodedSiblingBytes(sibling))
  writeRecordHeader(bytes, hasEntry ? entries : entries + 1, 1)
  copyEntries(existing, historyAt, entry, bytes, historyAt)
  const after = writeEntry(bytes, entry, actor, counter)
  writeSibling(bytes, copyEntries(existing, restAt, end, bytes, after), sibling)
  return bytes
}
