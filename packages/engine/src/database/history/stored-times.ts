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

/* What the history records of a store alone tell of its times. All are hybrid times. */

type TimedStore = Pick<Store, 'borrowRange' | 'clock'>

export interface RecoveredTimes {
  /** Commits go on after it. */
  readonly latest: number
  /** Of the newest history record. 0: it is not known. */
  readonly lastCommit: number
  /** Writes that a reader has got may be lost. */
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
    // A damaged store opens too.
    if (!(error instanceof CaskadeError)) throw error
  }
  const witnessed = HistoryWitness.read(witnesses, openIn)
  const mayHaveLost = past === 'repaired' || witnessed === undefined || witnessed.commit > lastCommit
  // The reservation is seconds ahead of the clock, so it counts only if nothing better is known.
  const closed = lastCommit !== 0 && !mayHaveLost && history !== undefined ? witnessed.closed : undefined
  // A read-only store must give no cursor beyond the time from which the next writer goes on.
  return { latest: Math.max(closed ?? (isReadOnly ? 0 : reserved), lastCommit), lastCommit, mayHaveLost }
}

/** The span that `history.ahead` lacks, if the next commit would get a time ahead of the clock. */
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

/** The writes with times after `now` were made after the result: the last time up to `now` that the store is known to have had. */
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

/** 0: there is none. */
function lastCommitUpTo(store: Pick<Store, 'borrowRange'>, time: number): number {
  const range = { gte: historyKeys.gte, lte: historyKeyAfter(endOfTime(time)), reverse: true, limit: 1 }
  for (const { keyBytes, keyStart } of store.borrowRange(range)) return timeOfHistoryKey(keyBytes, keyStart)
  return 0
}

/** A reset is no write. */
function hasWritesAfter(store: Pick<Store, 'borrowRange'>, time: number): boolean {
  for (const { valueStart, valueEnd } of store.borrowRange({
    gt: historyKeyAfter(endOfTime(time)),
    lt: historyKeys.lt,
  }))
    if (valueEnd - valueStart > historyHeaderBytes) return true
  return false
}
