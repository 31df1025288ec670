import { hybridTimeOf } from '../../bytes/hybrid-time.js'
import type { CatalogHistory, TimeSpan } from '../../catalog.js'
import { CaskadeError } from '../../errors.js'
import type { Witnesses } from '../../io/storage.js'
import type { CatalogState } from '../../manifest/manifest-state.js'
import type { Store } from '../../store.js'
import { type ClockJumps, coversAheadSpan, isAheadOfClock } from './clock-lead-policy.js'
import { endOfTime } from './cursor-format.js'
import { historyHeaderBytes, historyKeyAfter, historyKeys, timeOfHistoryKey } from './history-format.js'
import { HistoryWitness } from './history-witness.js'

/* Derives a standalone store's timestamp state from its history records. All times are hybrid timestamps. */

type TimedStore = Pick<Store, 'borrowRange' | 'clock'>

export interface RecoveredTimes {
  /** New commits must have later timestamps than this one. */
  readonly latest: number
  /** Timestamp of the newest history record, or 0 if unknown. */
  readonly lastCommit: number
  /** Whether writes that a reader has already received may have been lost. */
  readonly mayHaveLost: boolean
}

export function recoveredTimes(
  { store, witnesses, isReadOnly }: { store: TimedStore; witnesses?: Witnesses; isReadOnly: boolean },
  { openIn, reserved, past, value: { history } }: CatalogState,
): RecoveredTimes {
  if (openIn === undefined) return { latest: reserved, lastCommit: 0, mayHaveLost: past === 'repaired' }
  let lastCommit = 0
  try {
    lastCommit = Math.max(history?.since ?? 0, lastCommitUpTo(store, Number.MAX_SAFE_INTEGER))
  } catch (error) {
    // Ignore storage errors, so that a corrupt store can still be opened.
    if (!(error instanceof CaskadeError)) throw error
  }
  const witnessed = HistoryWitness.read(witnesses, openIn)
  const mayHaveLost = past === 'repaired' || witnessed === undefined || witnessed.commit > lastCommit
  // If possible, resume from the highest timestamp that the previous process gave to readers, which it left in shared
  // memory. The upper bound in the manifest (`reserved`) is seconds ahead of the clock, so it is only the fallback.
  const closed = lastCommit !== 0 && !mayHaveLost && history !== undefined ? witnessed.closed : undefined
  // A read-only store does not start from the manifest's upper bound (`reserved`), because the next writer may resume
  // from a lower timestamp. A reader with a cursor at that bound would then miss the writer's commits.
  return { latest: Math.max(closed ?? (isReadOnly ? 0 : reserved), lastCommit), lastCommit, mayHaveLost }
}

/**
 * If the next commit's timestamp would be ahead of the clock, returns the period to record in `history.ahead`. Returns
 * `undefined` if timestamps are not ahead, or if the period is already recorded.
 */
export function unrecordedAheadSpan(
  store: TimedStore,
  history: CatalogHistory,
  latest: number,
  jumps: ClockJumps,
): TimeSpan | undefined {
  const clockMs = store.clock.now() - (store.clock.behindMs ?? 0)
  const [now, to] = [hybridTimeOf(clockMs), Math.max(latest, hybridTimeOf(store.clock.latestMs))]
  jumps.observe(to)
  if (!isAheadOfClock(to, clockMs) || to <= history.since || coversAheadSpan(history, { from: now, to }))
    return undefined
  return { from: aheadSpanStart(store, history, now, jumps), to }
}

/**
 * Returns the start of a period in which commit timestamps ran ahead of the clock. Some writes may have timestamps
 * later than `now`. The result is the latest time, at most `now`, that is known to precede all those writes.
 */
export function aheadSpanStart(
  store: Pick<Store, 'borrowRange'>,
  history: CatalogHistory,
  now: number,
  jumps: ClockJumps,
): number {
  if (now < history.since || coversAheadSpan(history, { from: now, to: now }) || !hasWritesAfter(store, now)) return now
  const stopped = history.timelines?.findLast(({ from }) => from <= now)?.from ?? 0
  return Math.max(history.since, stopped, jumps.jumpStartBefore(now), lastCommitUpTo(store, now))
}

/** Returns the timestamp of the last commit at or before `time`, or 0 if there is none. */
function lastCommitUpTo(store: Pick<Store, 'borrowRange'>, time: number): number {
  const range = { gte: historyKeys.gte, lte: historyKeyAfter(endOfTime(time)), reverse: true, limit: 1 }
  for (const { keyBytes, keyStart } of store.borrowRange(range)) return timeOfHistoryKey(keyBytes, keyStart)
  return 0
}

/** Returns whether the history holds any write after `time`. Reset records, which hold no writes, do not count. */
function hasWritesAfter(store: Pick<Store, 'borrowRange'>, time: number): boolean {
  for (const { valueStart, valueEnd } of store.borrowRange({
    gt: historyKeyAfter(endOfTime(time)),
    lt: historyKeys.lt,
  }))
    if (valueEnd - valueStart > historyHeaderBytes) return true
  return false
}
