import { invariant } from '@caskade/engine/internal'
import type { Actor } from '../../port/identity.js'
import type { Resolution } from '../../port/resolution.js'
import { findCounter, readActor, readCounter, rightKnowsMore, vectorOrder } from '../causality/vector-bytes.js'
import { covers, descends } from '../causality/version-vector.js'
import {
  encodeRecord,
  historyAt,
  historyEntriesOf,
  isValidRecord,
  readSiblingEnd,
  siblingsAt,
} from './record-format.js'
import { compareWinners, hasDot, type RecordState } from './record-state.js'

/*
 * The invariants of minting and merging: docs/internals/cluster/multi-master.md#invariants. Records from the local
 * store have not passed `checkRecord`, so a rule counts as broken only if the records that went in are valid.
 */

const coversDots = 'history must cover the dot of each of its siblings'

/**
 * Checks the record that a new write of `actor` has made from `base`, before it is stored. It decodes nothing, because
 * it runs for each write.
 */
export function checkMinted(base: Uint8Array | undefined, minted: Uint8Array, actor: Actor, floor: number): void {
  const rule = brokenMintRule(base, minted, actor, floor)
  invariant(rule === undefined || (base !== undefined && !isValidRecord(base)), "a minted record's %s", rule)
}

function brokenMintRule(
  base: Uint8Array | undefined,
  minted: Uint8Array,
  actor: Actor,
  floor: number,
): string | undefined {
  const counter = counterIn(minted, actor)
  if (counter <= floor) return 'new dot must be above the counter floor'
  for (let at = siblingsAt(minted); at < minted.length; at = readSiblingEnd(minted, at))
    if (counterIn(minted, readActor(minted, at)) < readCounter(minted, at)) return coversDots
  if (base === undefined) return undefined
  const before = counterIn(base, actor)
  // The counter is infinite if the record has folded this actor's epoch, which a node on an old disk can use again.
  if (counter <= before && before !== Number.POSITIVE_INFINITY)
    return 'new dot must be above every earlier counter of its actor'
  const order = vectorOrder(minted, historyAt, historyEntriesOf(minted), base, historyAt, historyEntriesOf(base))
  return order & rightKnowsMore ? 'history must include the history that it extends' : undefined
}

const counterIn = (record: Uint8Array, actor: Actor): number =>
  findCounter(record, historyAt, historyEntriesOf(record), actor)

/** Checks the merge of two records, before it is stored or sent. */
export function checkMerged(a: RecordState, b: RecordState, merged: RecordState, resolution: Resolution): void {
  const rule = brokenMergeRule(a, b, merged, resolution)
  invariant(rule === undefined || ![a, b].map(encodeRecord).every(isValidRecord), "a merged record's %s", rule)
}

function brokenMergeRule(
  a: RecordState,
  b: RecordState,
  merged: RecordState,
  { rule }: Resolution,
): string | undefined {
  const { history, siblings } = merged
  if (!descends(history, a.history) || !descends(history, b.history)) return 'history must include both histories'
  if (!siblings.every(({ actor, counter }) => covers(history, actor, counter))) return coversDots
  const accountsFor = (side: RecordState, other: RecordState): boolean =>
    side.siblings.every(
      (each) =>
        hasDot(merged, each) ||
        (rule === 'lww'
          ? siblings.some((winner) => compareWinners(winner, each) > 0)
          : covers(other.history, each.actor, each.counter) && !hasDot(other, each)),
    )
  return accountsFor(a, b) && accountsFor(b, a)
    ? undefined
    : 'siblings must include each write that was not overwritten'
}
