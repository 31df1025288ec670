import type { Catalog, CatalogHistory, Timeline } from '../../catalog.js'
import type { HistoryPosition } from '../../store-history.js'
import { cursorOf, endOfTime, isBetweenCommits, ordersPerCommit, positionBefore } from './cursor-format.js'
import { isDowntime, timelineAt } from './timeline-policy.js'

/*
 * docs/engine/history.md#timeline-format
 *
 * Readers get positions that are tagged with their timeline. The tag lies in values of `order` that no write has, so tagged
 * positions sort as the stored ones, and clients need not know of it.
 *
 *   a change:           its place + an offset of the timeline
 *   the end of a time:  a slot mark of the timeline, which is above those of all slots
 */

const offsets = { from: 2 ** 20, to: 2 ** 22 }
const downtimeMarks = { from: 0xb200, to: 0xc000 }
const uptimeMarks = { from: 0xc000, to: 0xffff }
const untaggedMark = 0xffff
/** The offset of another timeline gives a place below this in one case of 180,000. Higher places are looked up. */
const trustedWriteIndexes = 16

/** A commit has fewer writes, so that its places have room for an offset. */
export const commitWritesMax: number = ordersPerCommit - offsets.to

type Timelines = Pick<CatalogHistory, 'timelines'>

let cachedId = { id: '', number: 0 }

function tagOf({ id }: Timeline, { from, to }: typeof offsets): number {
  if (cachedId.id !== id) cachedId = { id, number: Number.parseInt(id, 16) }
  return from + (cachedId.number % (to - from))
}

const endMarkOf = (timeline: Timeline, time: number): number =>
  tagOf(timeline, isDowntime(timeline, time) ? downtimeMarks : uptimeMarks)

/** Whether the position is after all commits of its time. It may be tagged. */
export const isEndOfTime = ({ order }: HistoryPosition): boolean => order >= downtimeMarks.from * ordersPerCommit

/** A stored position or change, as readers get it. */
export function tagged<T extends HistoryPosition>(history: Timelines, position: T): T {
  const timeline = timelineAt(history, position.time)
  if (!timeline?.id) return position
  if (isEndOfTime(position))
    return { ...position, order: (endMarkOf(timeline, position.time) + 1) * ordersPerCommit - 1 }
  return isBetweenCommits(position) ? position : { ...position, order: position.order + tagOf(timeline, offsets) }
}

/** The cursor after all commits up to this hybrid time. */
export const cursorAfter = ({ id, history }: Catalog, time: number): string =>
  cursorOf(id, tagged(history ?? {}, endOfTime(time)))

export interface UntaggedPosition {
  readonly position: HistoryPosition
  /** False: it is of this past only if the history has a change there. */
  readonly isCertain: boolean
}

/** The stored position of one that a reader has got. `undefined`: it is of another past. */
export function untagged(history: Timelines, cursorPosition: HistoryPosition): UntaggedPosition | undefined {
  const { time, order } = cursorPosition
  const timeline = timelineAt(history, time)
  const [mark, writeIndex] = [Math.floor(order / ordersPerCommit), order % ordersPerCommit]
  const hasTag = isEndOfTime(cursorPosition)
    ? mark !== untaggedMark
    : writeIndex >= offsets.from - 1 && !isBetweenCommits(cursorPosition)
  // Earlier releases give no tags. But no reader has got a time at which the database was not running.
  if (!hasTag) return timeline && isDowntime(timeline, time) ? undefined : { position: cursorPosition, isCertain: true }
  if (isEndOfTime(cursorPosition))
    return timeline?.id && mark === endMarkOf(timeline, time)
      ? { position: endOfTime(time), isCertain: true }
      : undefined
  const stored = writeIndex - (timeline?.id ? tagOf(timeline, offsets) : 0)
  if (stored < -1) return undefined
  // -1 is the position before the first change of a commit.
  const position = positionBefore({ time, order: mark * ordersPerCommit + stored + 1 })
  return { position, isCertain: stored < trustedWriteIndexes }
}
