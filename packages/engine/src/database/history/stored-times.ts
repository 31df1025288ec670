import { hybridTimeOf } from '../../bytes/hybrid-time.js'
import { CaskadeError } from '../../errors/errors.js'
import type { CatalogHistory, TimeSpan } from '../../interface/catalog.js'
import type { Store } from '../../interface/store.js'
import type { Witnesses } from '../../io/storage.js'
import type { CatalogState } from '../../manifest/manifest-state.js'
import { type ClockJumps, coversAheadSpan, isAheadOfClock, lastStepBack } from './clock-lead-policy.js'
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
  // Timestamps must resume above every cursor that the previous process issued. If possible, use the exact bound that
  // it left in shared memory. The fallback is the bound in the manifest (`reserved`), which is seconds ahead of the
  // clock.
  const closed = lastCommit !== 0 && !mayHaveLost && history !== undefined ? witnessed.closed : undefined
  // A read-only store ignores the manifest's upper bound on timestamps (`reserved`). It would otherwise issue cursors
  // at that bound. The next writer may resume from a lower timestamp, and readers with those cursors would miss its
  // commits.
  return { latest: Math.max(closed ?? (isReadOnly ? 0 : reserved), lastCommit), lastCommit, mayHaveLost }
}

/**
 * Checks whether commit timestamps have run ahead of the wall clock, as after the clock was set back. If so, returns
 * the affected period, for the caller to add to the list `history.ahead`. Returns `undefined` if they have not, or if
 * the list already covers that period.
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
  const step = lastStepBack(history, store.clock.steps)
  if (step !== undefined) return { from: aheadSpanStart(store, history, step.from, jumps), to: step.to }
  if (!isAheadOfClock(to, clockMs) || to <= history.since || coversAheadSpan(history, { from: now, to }))
    return undefined
  return { from: aheadSpanStart(store, history, now, jumps), to }
}

/**
 * Returns the start of a period in which commit timestamps ran ahead of the wall clock, so that some writes may have
 * timestamps later than `now`. The result is the latest time that is known to precede all such writes. It is never
 * later than `now`.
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
