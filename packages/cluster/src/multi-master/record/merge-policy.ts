import type { Resolution, ResolutionCounters } from '../../port/resolution.js'
import { covers, joinVectors } from '../causality/version-vector.js'
import { checkMerged } from './record-invariants.js'
import { compareDots, compareWinners, type RecordState, type Sibling, winnerOf } from './record-state.js'

/**
 * Merges two replicas' states of a key under the bucket's conflict resolution rule. The result is the same on every
 * node and in every order of merges.
 */
export function mergeByRule(
  a: RecordState,
  b: RecordState,
  resolution: Resolution,
  counters?: ResolutionCounters,
): RecordState {
  const siblings = resolution.rule === 'lww' ? [] : concurrentSiblings(a, b, counters)
  // Under last-write-wins (`lww`), the list is always empty here, and gets the latest write. Under other rules, only a
  // forged causal context can leave it empty. It then gets the latest write too, because a record needs at least one
  // sibling.
  if (siblings.length === 0) siblings.push(lastWriter(a, b, counters))
  const merged = { history: joinVectors(a.history, b.history), siblings }
  checkMerged(a, b, merged, resolution)
  return merged
}

/**
 * Merges the siblings of two dotted version vectors. A sibling is kept if both states have it, or if the other state
 * has not seen it.
 */
function concurrentSiblings(a: RecordState, b: RecordState, counters?: ResolutionCounters): Sibling[] {
  const siblings = b.siblings.filter((each) => !covers(a.history, each.actor, each.counter))
  for (const each of a.siblings) {
    const same = b.siblings.find((other) => compareDots(each, other) === 0)
    if (same !== undefined) siblings.push(resolveSameDot(each, same, counters))
    else if (!covers(b.history, each.actor, each.counter)) siblings.push(each)
  }
  return siblings.sort(compareDots)
}

/**
 * Returns the sibling with the latest timestamp. Version vectors are deliberately ignored, so that every merge order
 * gives the same record. If they were checked first, one merge could drop the loser and a later merge could drop the
 * winner as overwritten, leaving no sibling.
 *
 * An overwritten value still never wins, because a write ranks above all writes that it has seen.
 */
function lastWriter(a: RecordState, b: RecordState, counters?: ResolutionCounters): Sibling {
  const left = winnerOf(a.siblings)
  const right = winnerOf(b.siblings)
  if (compareDots(left, right) === 0) return resolveSameDot(left, right, counters)
  const [winner, loser, winning] = compareWinners(left, right) > 0 ? [left, right, a] : [right, left, b]
  if (counters !== undefined && !covers(winning.history, loser.actor, loser.counter)) counters.lwwLosses++
  return winner
}

/**
 * Chooses the later of two siblings with the same dot. Unless one is a revision, they differ only if data is corrupt.
 */
function resolveSameDot(a: Sibling, b: Sibling, counters?: ResolutionCounters): Sibling {
  const order =
    compareWinners(a, b) ||
    Buffer.compare(a.value, b.value) ||
    Number(a.tombstone) - Number(b.tombstone) ||
    Number(a.isEventual === true) - Number(b.isEventual === true) ||
    a.expiresAt - b.expiresAt ||
    a.requestHigh - b.requestHigh ||
    a.requestLow - b.requestLow
  if (order !== 0 && counters !== undefined && !a.revisedAt && !b.revisedAt) counters.reusedDots++
  return order >= 0 ? a : b
}
