import type { ConditionalMint, Stamp } from '../../port/client-request.js'
import type { Resolution } from '../../port/resolution.js'
import { compareStamps, logicalMax } from '../causality/hybrid-clock.js'
import { decodeContext } from './context-format.js'
import { mergeRecords, sameBytes } from './merge-records.js'
import { unseenSiblings } from './purged-values.js'
import { visibleSiblings } from './read-record.js'
import { decodeRecord, encodeRecord } from './record-format.js'
import { compareDots, type Sibling } from './record-state.js'

/*
 * A rewrite stores a key's value again, as a change of expiry does. It must not bring that value back if another write
 * has replaced it meanwhile (docs/internals/cluster/conditions.md#changes-of-expiry). From the gate `oneOrder` on, it is a
 * revision, and needs only `isRewriteOf`.
 */

/** Whether writing `value` over this record is a rewrite. */
export function isRewriteOf(record: Uint8Array, value: Uint8Array, wallMs: number): boolean {
  const values = visibleSiblings(record, wallMs)
  return values.length === 1 && sameBytes(values[0]!.value, value)
}

/** Returns the lowest timestamp that a rewrite without a leader can have: just above what it has seen, or the floor. */
export function lowestMint(
  seen: Uint8Array,
  context: Uint8Array | undefined,
  floorMs: number,
  revisedAt?: Stamp,
): ConditionalMint {
  const { stampMs, stampLogical } = [
    revisedAt ?? decodeContext(seen),
    decodeContext(context ?? seen),
    { stampMs: floorMs, stampLogical: 0 },
  ].reduce((a, b) => (compareStamps(a.stampMs, a.stampLogical, b.stampMs, b.stampLogical) < 0 ? b : a))
  const carries = stampLogical === logicalMax
  return { stampMs: stampMs + Number(carries), stampLogical: carries ? 0 : stampLogical + 1, repairedMs: 0, seen }
}

/** Whether a replica with `record` refuses a rewrite: it has a write that the rewrite has not seen, but not the rewrite. */
export const refusesRewrite = (record: Uint8Array, rewrite: Uint8Array): boolean =>
  unseenSiblings(record, rewrite).length > 0 && unseenSiblings(rewrite, record).length > 0

/**
 * Whether the writes of `other` replace the value that a rewrite has taken from `base`. Another rewrite of that value
 * does not, or the two would withdraw each other.
 */
export const hasReplaced = (other: Uint8Array, base: Uint8Array, value: Uint8Array, resolution: Resolution): boolean =>
  !decodeRecord(mergeRecords(base, other, resolution)).siblings.some(
    (each) => !each.tombstone && sameBytes(each.value, value),
  )

/**
 * Merges the minter's record with `other`, and leaves out the rewrite. The history still covers it, so every merge drops
 * it, unless the rule is `lww`. Returns `undefined` if no sibling would remain.
 */
export function withoutRewrite(
  record: Uint8Array,
  rewrite: Uint8Array,
  other: Uint8Array,
  resolution: Resolution,
): Uint8Array | undefined {
  const { history, siblings } = decodeRecord(mergeRecords(record, other, resolution))
  const withdrawn = unseenSiblings(rewrite, other)
  const kept = siblings.filter((each) => !includes(withdrawn, each))
  return kept.length > 0 ? encodeRecord({ history, siblings: kept }) : undefined
}

const includes = (siblings: readonly Sibling[], sibling: Sibling): boolean =>
  siblings.some((each) => compareDots(each, sibling) === 0)
