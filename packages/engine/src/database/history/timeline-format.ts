import type { Catalog, CatalogHistory, Timeline } from '../../interface/catalog.js'
import type { HistoryPosition } from '../../interface/store-history.js'
import { cursorOf, endOfTime, isBetweenCommits, ordersPerCommit, positionBefore } from './cursor-format.js'
import { isDowntime, timelineAt } from './timeline-policy.js'

/*
 * A timeline is the history (change log) between two restarts. Each position given to a reader also encodes its
 * timeline, using values of `order` that no stored write has. Such *tagged* positions sort like stored ones, so clients
 * need not know about timelines. See docs/internals/engine/history.md#timeline-format.
 *
 *   at a change:                       an offset derived from the timeline's id is added to the write's index
 *   after all commits of a timestamp:  the hash tag (`slotMark`) is derived from that id, above all real hash tags
 */

const offsets = { from: 2 ** 20, to: 2 ** 22 }
const downtimeMarks = { from: 0xb200, to: 0xc000 }
const uptimeMarks = { from: 0xc000, to: 0xffff }
const untaggedMark = 0xffff
/**
 * A cursor holds a write's index within its commit, plus a random offset that changes at each restart. A cursor into
 * lost history is decoded with the wrong offset, so its index falls below this limit only once in 180,000 cases.
 * Cursors with such a low index are therefore accepted without reading the history.
 */
const trustedWriteIndexes = 16

/**
 * A commit must have fewer writes than this. A cursor stores the sum of a write's index in its commit and an offset
 * below `offsets.to`, which identifies the period between restarts. That sum must stay below `ordersPerCommit`.
 */
export const commitWritesMax: number = ordersPerCommit - offsets.to

type Timelines = Pick<CatalogHistory, 'timelines'>

let cachedId = { id: '', number: 0 }

function tagOf({ id }: Timeline, { from, to }: typeof offsets): number {
  if (cachedId.id !== id) cachedId = { id, number: Number.parseInt(id, 16) }
  return from + (cachedId.number % (to - from))
}

const endMarkOf = (timeline: Timeline, time: number): number =>
  tagOf(timeline, isDowntime(timeline, time) ? downtimeMarks : uptimeMarks)

/**
 * Returns whether a history (change log) position is the special one that follows all commits with its timestamp. It
 * accepts both stored positions and those decoded from a client's cursor.
 */
export const isEndOfTime = ({ order }: HistoryPosition): boolean => order >= downtimeMarks.from * ordersPerCommit

/**
 * Converts a stored position or change to the form that readers receive, which also identifies its timeline (period
 * between restarts).
 */
export function tagged<T extends HistoryPosition>(history: Timelines, position: T): T {
  const timeline = timelineAt(history, position.time)
  if (!timeline?.id) return position
  if (isEndOfTime(position))
    return { ...position, order: (endMarkOf(timeline, position.time) + 1) * ordersPerCommit - 1 }
  return isBetweenCommits(position) ? position : { ...position, order: position.order + tagOf(timeline, offsets) }
}

/** Returns the cursor that follows all commits up to this hybrid timestamp. */
export const cursorAfter = ({ id, history }: Catalog, time: number): string =>
  cursorOf(id, tagged(history ?? {}, endOfTime(time)))

export interface UntaggedPosition {
  readonly position: HistoryPosition
  /**
   * Whether the cursor is known to belong to this database's history. If `false`, it may point into history that was
   * lost or never existed here. The caller must then check that a change exists at exactly this position.
   */
  readonly isCertain: boolean
}

/**
 * Converts a position from a client's cursor to the position in the stored history, by removing the tag that identifies
 * its period between restarts. Returns `undefined` if the position points into history that this database has lost or
 * never had, as after a restore.
 */
export function untagged(history: Timelines, cursorPosition: HistoryPosition): UntaggedPosition | undefined {
  const { time, order } = cursorPosition
  const timeline = timelineAt(history, time)
  const [mark, writeIndex] = [Math.floor(order / ordersPerCommit), order % ordersPerCommit]
  const hasTag = isEndOfTime(cursorPosition)
    ? mark !== untaggedMark
    : writeIndex >= offsets.from - 1 && !isBetweenCommits(cursorPosition)
  // Cursors from earlier releases do not identify their timeline (period between restarts). Accept such a cursor unless
  // the database was down at its timestamp, and so cannot have issued it.
  if (!hasTag) return timeline && isDowntime(timeline, time) ? undefined : { position: cursorPosition, isCertain: true }
  if (isEndOfTime(cursorPosition))
    return timeline?.id && mark === endMarkOf(timeline, time)
      ? { position: endOfTime(time), isCertain: true }
      : undefined
  const stored = writeIndex - (timeline?.id ? tagOf(timeline, offsets) : 0)
  if (stored < -1) return undefined
  // `stored` is the write's index within its commit. It is -1 for the position just before the commit's first write.
  const position = positionBefore({ time, order: mark * ordersPerCommit + stored + 1 })
  return { position, isCertain: stored < trustedWriteIndexes }
}
