import type { Catalog, CatalogHistory, Timeline } from '../../catalog.js'
import type { HistoryPosition } from '../../store-history.js'
import { cursorOf, endOfTime, isBetweenCommits, ordersPerCommit, positionBefore } from './cursor-format.js'
import { isDowntime, timelineAt } from './timeline-policy.js'

/*
 * Positions given to readers are tagged with their timeline: the period between two restarts that they belong to. The
 * tag uses values of `order` that no write has, so tagged positions sort like stored ones, and clients need not know
 * about timelines. See docs/engine/history.md#timeline-format.
 *
 *   a change:                its index in the commit + an offset derived from the timeline's id
 *   the end of a timestamp:  a `slotMark` value derived from the timeline's id, higher than those of all real slots
 */

const offsets = { from: 2 ** 20, to: 2 ** 22 }
const downtimeMarks = { from: 0xb200, to: 0xc000 }
const uptimeMarks = { from: 0xc000, to: 0xffff }
const untaggedMark = 0xffff
/**
 * A cursor encodes the index of a write within its commit. If the decoded index is below this limit, the cursor is
 * accepted without reading the history. A cursor into lost history passes this test only once in 180,000 cases.
 */
const trustedWriteIndexes = 16

/**
 * A commit must have fewer writes than this, because a cursor stores a write's index plus an offset that identifies the
 * timeline (period between restarts).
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

/** Returns whether a history position, stored or from a cursor, lies after all commits with its timestamp. */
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
   * If `false`, the cursor may point into history that this database has lost or never had. It is then valid only if
   * the history has a change at exactly this position.
   */
  readonly isCertain: boolean
}

/**
 * Converts a reader's position back to its stored form. Returns `undefined` if the position points into history that
 * this database has lost or never had, as after a restore.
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
  // A stored index of -1 denotes the position before the commit's first change.
  const position = positionBefore({ time, order: mark * ordersPerCommit + stored + 1 })
  return { position, isCertain: stored < trustedWriteIndexes }
}
