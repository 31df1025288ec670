import type { CatalogHistory, Timeline } from '../../catalog.js'

/*
 * A copied or restored directory cannot know what its original has written since. Each start therefore begins a new
 * timeline with a random id, and cursors and backups identify the timeline of their timestamp. See
 * docs/engine/history.md#timelines.
 */

/** Maximum number of timelines in the catalog. A cursor from a dropped timeline gets a reset. */
const timelinesMax = 1000
/**
 * Beyond this many timelines, consecutive opens without a history reader share one timeline. Otherwise a short-lived
 * program would soon reach `timelinesMax`.
 */
const sharingThreshold = 100

/**
 * Returns the timeline that contains this hybrid timestamp, or `undefined` if the timestamp precedes the first
 * timeline.
 */
export const timelineAt = ({ timelines }: Pick<CatalogHistory, 'timelines'>, time: number): Timeline | undefined =>
  timelines?.findLast(({ from }) => from < time)

/**
 * Returns whether a timestamp falls between the previous shutdown and the start of this timeline, when the database was
 * not running.
 */
export const isDowntime = ({ from, stopped = from, began }: Timeline, time: number): boolean =>
  stopped < time && time < began

/** Appends a timeline, and drops the timelines that ended before the retained history begins. */
export function withTimeline(history: CatalogHistory, added: Timeline): CatalogHistory {
  const { timelines = [], since } = history
  const all = [...timelines, { ...added, from: Math.max(added.from, timelines.at(-1)?.from ?? 0) }]
  const kept = all.filter((_, i) => i === all.length - 1 || all[i + 1]!.from >= since)
  return { ...history, timelines: kept.slice(-timelinesMax) }
}

/**
 * Starts a timeline for the open of a standalone store. Beyond `sharingThreshold`, it starts or continues a shared
 * timeline instead, whose id is empty.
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
 * Returns an empty history with these retention settings. It begins after `since`, in a new timeline with this `id`.
 */
export const emptyHistoryAt = ({ keepMs, bytesMax }: CatalogHistory, since: number, id: string): CatalogHistory =>
  withTimeline({ keepMs, bytesMax, since }, { id, from: since - 1, began: since })
