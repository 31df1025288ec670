import type { CatalogHistory, Timeline } from '../../catalog.js'

/*
 * A copied or restored directory cannot know what its original has written since. Each start therefore begins a new
 * timeline with a random id, and cursors and backups identify the timeline of their timestamp. See
 * docs/engine/history.md#timelines.
 */

/**
 * Maximum number of timelines (periods between restarts) to remember. A reader whose cursor is from a forgotten one
 * gets a `reset`, and must reread all records.
 */
const timelinesMax = 1000
/**
 * Normally each open of the store starts a new timeline, a part of the history with its own id. Once there are more
 * timelines than this, consecutive opens during which nothing reads the history share one timeline. Otherwise a
 * frequently started program would soon reach `timelinesMax`.
 */
const sharingThreshold = 100

/**
 * Returns the timeline (period between restarts) that contains this hybrid timestamp, or `undefined` if the timestamp
 * precedes all of them.
 */
export const timelineAt = ({ timelines }: Pick<CatalogHistory, 'timelines'>, time: number): Timeline | undefined =>
  timelines?.findLast(({ from }) => from < time)

/**
 * Returns whether the database was down at this timestamp: after the previous shutdown, and before the start that the
 * given `Timeline` describes.
 */
export const isDowntime = ({ from, stopped = from, began }: Timeline, time: number): boolean =>
  stopped < time && time < began

/** Appends a timeline (period between restarts), and drops those that ended before the retained history begins. */
export function withTimeline(history: CatalogHistory, added: Timeline): CatalogHistory {
  const { timelines = [], since } = history
  const all = [...timelines, { ...added, from: Math.max(added.from, timelines.at(-1)?.from ?? 0) }]
  const kept = all.filter((_, i) => i === all.length - 1 || all[i + 1]!.from >= since)
  return { ...history, timelines: kept.slice(-timelinesMax) }
}

/**
 * Records an open of a standalone store as a new timeline (period between restarts). Beyond `sharingThreshold`
 * timelines, consecutive opens share one instead, whose id is empty.
 */
export function withOpen(history: CatalogHistory, start: Omit<Timeline, 'id'>, newId: () => string): CatalogHistory {
  const timeline = { id: newId(), ...start }
  const last = history.timelines?.at(-1)
  const isShared = withTimeline(history, timeline).timelines!.length > sharingThreshold
  if (last?.id !== '') return withTimeline(history, isShared ? { ...timeline, id: '' } : timeline)
  return isShared ? history : withTimeline(withLastId(history, newId()), timeline)
}

export const withLastId = ({ timelines = [], ...history }: CatalogHistory, id: string): CatalogHistory => ({
  ...history,
  timelines: timelines.with(-1, { ...timelines.at(-1)!, id }),
})

/**
 * Returns an empty history with these retention settings. It begins after `since`, and `id` identifies its first
 * `Timeline`.
 */
export const emptyHistoryAt = ({ keepMs, bytesMax }: CatalogHistory, since: number, id: string): CatalogHistory =>
  withTimeline({ keepMs, bytesMax, since }, { id, from: since - 1, began: since })
