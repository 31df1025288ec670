import type { TimeSpan } from '@caskade/engine'
import { type Chain, piecesBetween } from './chain-policy.js'
import {
  type Base,
  type MultiMasterPiece,
  noSettingsHash,
  type Publication,
  type RepositoryContents,
} from './object-name-format.js'

/*
 * Determines from object names alone how recent the multi-master keys of a recovery point are. Times are hybrid
 * timestamps. See docs/internals/backup-formats.md#multi-master-pieces.
 */

/** Multi-master pieces that cover (`from`, `to`] without a gap, ordered by `from`. */
export interface Series extends TimeSpan {
  readonly pieces: readonly MultiMasterPiece[]
}

/** How recent the multi-master keys of a base are with the changes in (`base.from`, `changesTo`]. */
export interface AppliedChanges extends Publication {
  readonly changesTo: number
}

/** The multi-master keys of a recovery point. */
export interface MultiMasterPoint extends AppliedChanges {
  /** The pieces that hold these changes. There are none if the keys come from the base alone. */
  readonly pieces: readonly MultiMasterPiece[]
}

/** Returns the series of multi-master pieces that belong to the chain's branch of the history, oldest first. */
export function seriesIn({ multiMasterPieces }: RepositoryContents, chain: Chain): Series[] {
  const ends = new Map<string, number>()
  for (const { timeline, to } of chain.pieces) ends.set(timeline, Math.max(to, ends.get(timeline) ?? 0))
  const series: { from: number; to: number; pieces: MultiMasterPiece[] }[] = []
  for (const stored of multiMasterPieces) {
    const end = ends.get(stored.timeline) ?? 0
    if (stored.from >= end) continue
    const piece = stored.to > end ? { ...stored, to: end, publication: undefined } : stored
    if (series.length === 0 || series.at(-1)!.to < piece.from) series.push({ from: piece.from, to: 0, pieces: [] })
    const last = series.at(-1)!
    last.to = Math.max(last.to, piece.to)
    last.pieces.push(piece)
  }
  return series
}

/** Returns the publication that reaches further, or `b` if they are equal. */
export const furthest = <T extends Publication | undefined>(a: Publication | undefined, b: T): Publication | T =>
  a !== undefined && a.upTo > (b?.upTo ?? 0) ? a : b

/** Returns the furthest publication that the series records by `time`. */
export const publicationAt = ({ pieces }: Series, time: number): Publication | undefined =>
  pieces.reduce<Publication | undefined>(
    (best, { to, publication }) => (to <= time ? furthest(best, publication) : best),
    undefined,
  )

/**
 * Whether changes may be applied to a base. Until publication has passed the base's end, a key's last change may be
 * older than its state in the base.
 */
export const hasCaughtUp = (base: Base, publication: Publication | undefined): publication is Publication =>
  publication !== undefined && publication.upTo >= base.to

export const isStrongOnly = ({ strongOnly }: RepositoryContents, base: Base): boolean =>
  base.settingsHash === noSettingsHash || strongOnly.includes(base.from)

/** Whether a restore from this base may have multi-master keys, in the base itself or from a bucket created later. */
export const mayHaveMultiMaster = (contents: RepositoryContents, base: Base): boolean =>
  !isStrongOnly(contents, base) || contents.multiMasterPieces.some(({ to }) => to > base.from)

export const baseAlone = ({ from }: Base): MultiMasterPoint => ({
  upTo: from,
  unreachableNodes: 0,
  changesTo: from,
  pieces: [],
})

/** Returns the multi-master keys that a base and its chain give for `time`. Changes after a gap are not used. */
export function multiMasterPointOf(
  contents: RepositoryContents,
  { base, chain, time }: { readonly base: Base; readonly chain: Chain; readonly time: number },
): MultiMasterPoint {
  const series = seriesIn(contents, chain).find(({ from, to }) => from <= base.from && base.from < to)
  if (series === undefined) return baseAlone(base)
  const publication = publicationAt(series, time)
  if (!hasCaughtUp(base, publication) && !isStrongOnly(contents, base)) return baseAlone(base)
  const changesTo = Math.min(time, series.to)
  return { ...baseAlone(base), ...publication, changesTo, pieces: piecesBetween(series, base.from, changesTo) }
}
