import type { TimeSpan } from '@caskade/engine'
import { mergeSpans } from '@caskade/engine/internal'
import type { Piece, RepositoryContents } from './object-name-format.js'

/*
 * Groups pieces (incremental backups) into chains. If a database was rolled back or cloned, its pieces form a tree, and
 * each chain is one branch.
 */

/**
 * A gapless series of incremental backups ("pieces"). If the database was cloned or rolled back, it follows one branch
 * of the database's history.
 */
export interface Chain extends TimeSpan {
  /**
   * The incremental backups, ordered by `from`. `isTruncated` means that the stored object also holds commits after
   * `to`, which must be ignored because they belong to a clone or were rolled back.
   */
  readonly pieces: readonly (Piece & { readonly isTruncated?: true })[]
  /** Id of the timeline (the period between two database restarts) that contains the chain's end time, `to`. */
  readonly timeline: string
  /**
   * Ranks this chain of incremental backups among those of clones and rollbacks: the highest number is the current
   * database. It is the number of the marker object that was written when this branch last became the backup's source,
   * or 0 if there is none.
   */
  readonly takeover: number
  /**
   * Time spans that cannot be restored exactly, in ascending order. Spans recorded before this chain of incremental
   * backups began are excluded, because they may belong to a clone or to rolled-back history. The process that wrote
   * this chain has recorded the spans that apply to it.
   */
  readonly unsure: readonly TimeSpan[]
}

/** Adjacent or overlapping incremental backups from one timeline (the period between two database restarts). */
interface ChainSegment {
  readonly from: number
  to: number
  readonly pieces: Piece[]
  readonly parent: ChainSegment | undefined
}

/**
 * Returns all gapless series of incremental backups. They are ordered by when their copy of the database became the
 * backup's source (`takeover`), and then by end time, so the series of the current database is last.
 */
export function chainsOf({ pieces, takeovers, unsure }: RepositoryContents): Chain[] {
  const segments: ChainSegment[] = []
  const newest = new Map<string, ChainSegment>()
  for (const piece of pieces) {
    const { from, to, timeline } = piece
    const current = newest.get(timeline)
    if (current !== undefined && from <= current.to) {
      current.to = Math.max(current.to, to)
      current.pieces.push(piece)
      continue
    }
    const parent = newest.get(piece.parent)
    const isJoined = parent !== undefined && parent.from < from && from <= parent.to
    segments.push({ from, to, pieces: [piece], parent: isJoined ? parent : undefined })
    newest.set(timeline, segments.at(-1)!)
  }
  const continued = new Set(segments.filter(({ from, parent }) => parent?.to === from).map(({ parent }) => parent))
  const numbers = new Map(takeovers.map(({ timeline, number }) => [timeline, number]))
  return segments
    .filter((segment) => !continued.has(segment))
    .map((last) => chainUpTo(last, numbers, unsure))
    .sort((a, b) => a.takeover - b.takeover || a.to - b.to)
}

function chainUpTo(
  last: ChainSegment,
  numbers: ReadonlyMap<string, number>,
  unsure: RepositoryContents['unsure'],
): Chain {
  const lists: Chain['pieces'][] = []
  let end = last.to
  const takeoverNumbers: number[] = []
  for (let segment: ChainSegment | undefined = last; segment !== undefined; segment = segment.parent) {
    const before = segment.pieces.filter(({ from }) => from < end)
    lists.unshift(before.map((piece) => (piece.to > end ? { ...piece, to: end, isTruncated: true } : piece)))
    takeoverNumbers.push(numbers.get(segment.pieces[0]!.timeline) ?? 0)
    end = segment.from
  }
  const first = Math.min(...takeoverNumbers)
  return {
    from: end,
    to: last.to,
    pieces: lists.flat(),
    timeline: last.pieces[0]!.timeline,
    takeover: takeoverNumbers.find((number) => number !== 0) ?? 0,
    unsure: mergeSpans(unsure.filter(({ timeline }) => (numbers.get(timeline) ?? 0) >= first)),
  }
}

/**
 * Returns the id of the chain's timeline (period between two database restarts) at `time`, or `undefined` if the chain
 * does not cover that time.
 */
export const timelineIn = ({ pieces }: Chain, time: number): string | undefined =>
  pieces.find(({ from, to }) => from < time && time <= to)?.timeline

/**
 * Greedily selects a small set of incremental backups that together hold all commits in (`from`, `to`]. The chain must
 * cover that span.
 */
export function piecesBetween<T extends TimeSpan>(
  { pieces }: { readonly pieces: readonly T[] },
  from: number,
  to: number,
): T[] {
  const chosen: T[] = []
  for (let at = from, i = 0; at < to; at = chosen.at(-1)!.to) {
    let best = pieces[i]!
    for (; i < pieces.length && pieces[i]!.from <= at; i++) if (pieces[i]!.to > best.to) best = pieces[i]!
    chosen.push(best)
  }
  return chosen
}

/**
 * Whether another copy of the database, such as the original of this clone, is being backed up to the same location.
 * That is assumed if the other copy:
 * - wrote to the location before this copy did,
 * - has uploaded changes from after this copy started (`began`), and
 * - has marked itself as the backup's source again since this copy did so.
 */
export function isHeldByOtherCopy({ takeovers, pieces }: RepositoryContents, timeline: string, began: number): boolean {
  const order = takeovers.map((takeover) => takeover.timeline)
  const index = order.indexOf(timeline)
  const earlierTimelines = new Set(order.slice(index + 1).filter((id) => id !== '' && order.indexOf(id) < index))
  return timeline !== '' && pieces.some((piece) => earlierTimelines.has(piece.timeline) && piece.to > began)
}
