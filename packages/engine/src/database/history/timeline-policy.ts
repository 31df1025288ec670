import type { CatalogHistory, Timeline } from '../../interface/catalog.js'

/*
 * A copied or restored database may reuse timestamps at which its original made different writes. To tell the two
 * histories apart, each start of the database begins a new *timeline* with a random id. Cursors and backups record the
 * timeline along with their timestamp. See docs/internals/engine/history.md#timelines.
 */

/**
 * Maximum number of timelines (periods between restarts) to remember. A reader whose cursor is from a forgotten one
 * gets a `reset`, and must reread all records.
 */
const timelinesMax = 1000
/**
 * Normally each open of the store starts a new timeline, a part of the history with its own id. A frequently started
 * program would thus soon reach `timelinesMax`. The first open that exceeds this number of timelines therefore starts a
 * shared timeline. Later opens continue that timeline, provided that nothing has read the history during it.
 */
const sharingThreshold = 100

/**
 * Returns the timeline (period between restarts) that contains this hybrid timestamp, or `undefined` if the timestamp
 * precedes all of them.
 */
export const timelineAt = ({ timelines }: Pick<CatalogHistory, 'timelines'>, time: number): Timeline | undefined =>
  timelines?.findLast(({ from }) => from < time)

/**
 * Returns whether `time` falls into the downtime before a restart, that is, between the previous shutdown (`stopped`)
 * and the start (`began`).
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
 * Records that a standalone store was opened, normally by starting a new timeline (period between restarts). Once there
 * are more than `sharingThreshold` timelines, consecutive opens share a single timeline, which is marked by an empty
 * id.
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
