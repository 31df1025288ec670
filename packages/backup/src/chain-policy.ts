import type { TimeSpan } from '@caskade/engine'
import { mergeSpans } from '@caskade/engine/internal'
import type { Piece, RepositoryContents } from './object-name-format.js'

/* Which pieces belong together. Those of a database that went back or was cloned form a tree, and a chain is one branch. */

/** The history of one past without a gap. */
export interface Chain extends TimeSpan {
  /** They ascend by `from`. Of a piece that `isTruncated`, the commits after `to` are of another past. */
  readonly pieces: readonly (Piece & { readonly isTruncated?: true })[]
  /** That of `to`. */
  readonly timeline: string
  /** The number of the last takeover for the newest of its timelines that has one. */
  readonly takeover: number
  /** They ascend. Those from before the chain began may be of an abandoned past, and its runner has written its own. */
  readonly unsure: readonly TimeSpan[]
}

/** Pieces of one timeline that touch or overlap. */
interface ChainSegment {
  readonly from: number
  to: number
  readonly pieces: Piece[]
  readonly parent: ChainSegment | undefined
}

/** The present past is last: they ascend by `takeover`, then by time. */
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

/** `undefined`: the chain does not have this time. */
export const timelineIn = ({ pieces }: Chain, time: number): string | undefined =>
  pieces.find(({ from, to }) => from < time && time <= to)?.timeline

/** Few pieces that have all commits after `from`, up to `to`. The chain must have these times. */
export function piecesBetween({ pieces }: Chain, from: number, to: number): Chain['pieces'] {
  const chosen: Piece[] = []
  for (let at = from, i = 0; at < to; at = chosen.at(-1)!.to) {
    let best = pieces[i]!
    for (; i < pieces.length && pieces[i]!.from <= at; i++) if (pieces[i]!.to > best.to) best = pieces[i]!
    chosen.push(best)
  }
  return chosen
}

/** Whether another copy of the database was there first, has run beside this timeline, and has taken the target back from it. */
export function isHeldByOtherCopy({ takeovers, pieces }: RepositoryContents, timeline: string, began: number): boolean {
  const order = takeovers.map((takeover) => takeover.timeline)
  const index = order.indexOf(timeline)
  const earlierTimelines = new Set(order.slice(index + 1).filter((id) => id !== '' && order.indexOf(id) < index))
  return timeline !== '' && pieces.some((piece) => earlierTimelines.has(piece.timeline) && piece.to > began)
}
