import type { CatalogHistory, Timeline } from '../../catalog.js'

/*
 * A copy of a directory cannot know what its original has done since. So each start begins a timeline with a random id, and
 * cursors and backups name the timeline of their time: docs/engine/history.md#timelines
 */

/** The cursor of a timeline that has been dropped for this limit gets a reset. */
const timelinesMax = 1000
/** From so many on, opens without a reader share one. Otherwise the short runs of a program would soon reach the limit. */
const sharingThreshold = 100

/** The timeline that has this hybrid time. `undefined`: the time is before the first one. */
export const timelineAt = ({ timelines }: Pick<CatalogHistory, 'timelines'>, time: number): Timeline | undefined =>
  timelines?.findLast(({ from }) => from < time)

/** Whether the database was not running at this time of the timeline. */
export const isDowntime = ({ from, stopped = from, began }: Timeline, time: number): boolean =>
  stopped < time && time < began

/** Appends a timeline, and drops those that ended before the history begins. */
export function withTimeline(history: CatalogHistory, added: Timeline): CatalogHistory {
  const { timelines = [], since } = history
  const all = [...timelines, { ...added, from: Math.max(added.from, timelines.at(-1)?.from ?? 0) }]
  const kept = all.filter((_, i) => i === all.length - 1 || all[i + 1]!.from >= since)
  return { ...history, timelines: kept.slice(-timelinesMax) }
}

/** As `withTimeline`, for the open of a store alone. */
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

/** An empty history with these settings. It begins after `since`. */
export const emptyHistoryAt = ({ keepMs, bytesMax }: CatalogHistory, since: number, id: string): CatalogHistory =>
  withTimeline({ keepMs, bytesMax, since }, { id, from: since - 1, began: since })
