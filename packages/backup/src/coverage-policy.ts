import { hybridTimeOf, wallMsOf } from '@caskade/engine'
import { BackupError } from './errors.js'

/* What the names of the objects tell: which moments can be restored, and what may go. All times are hybrid times. */

/** Has all commits after `from`, up to `to`. */
export interface Piece {
  readonly name: string
  readonly from: number
  readonly to: number
}

/** Was listed after `from`, and has no version later than `to`. */
export interface Base extends Piece {
  /** Changes with the settings of buckets and the catalog. */
  readonly settingsHash: string
}

export interface Contents {
  /** Both ascend by `from`. */
  readonly bases: readonly Base[]
  readonly pieces: readonly Piece[]
}

/** Every time from `from` to `to`, both included. */
export interface Span {
  readonly from: number
  readonly to: number
}

export const timeText = (time: number): string => String(time).padStart(16, '0')
export const pieceName = (from: number, to: number): string => `changes/${timeText(from)}-${timeText(to)}`
export const baseName = (from: number, to: number, settingsHash: string): string =>
  `bases/${timeText(from)}-${timeText(to)}-${settingsHash}`
export const partsFolder = (from: number): string => `parts/${timeText(from)}`

/** The last hybrid time of a millisecond. */
export const endOfMs = (wallMs: number): number => hybridTimeOf(wallMs + 1) - 1
/** The last millisecond that ends at this time or before. */
export const wholeMsOf = (time: number): number => wallMsOf(time + 1) - 1
export const momentText = (time: number): string => new Date(wholeMsOf(time)).toISOString()

/** Other names are ignored. */
export function contentsOf(names: readonly string[]): Contents {
  const bases: Base[] = []
  const pieces: Piece[] = []
  for (const name of names.toSorted()) {
    const [, from, to, settingsHash] =
      /^changes\/(\d{16})-(\d{16})$/.exec(name) ?? /^bases\/(\d{16})-(\d{16})-(\w{8})$/.exec(name) ?? []
    if (from === undefined) continue
    const piece = { name, from: Number(from), to: Number(to) }
    if (settingsHash === undefined) pieces.push(piece)
    else bases.push({ ...piece, settingsHash })
  }
  return { bases, pieces }
}

/** Joins those that touch or overlap. `spans` ascend by `from`. */
function joined(spans: readonly Span[]): Span[] {
  const all: { from: number; to: number }[] = []
  for (const { from, to } of spans) {
    const last = all.at(-1)
    if (last !== undefined && from <= last.to) last.to = Math.max(last.to, to)
    else all.push({ from, to })
  }
  return all
}

/** The stretches of history without a gap. */
export const chainsOf = ({ pieces }: Contents): Span[] => joined(pieces)

/** The bases that have their pieces, each with the times to which it can be restored. The newest is last. */
export function usableBases(contents: Contents): (Span & { readonly base: Base })[] {
  const chains = chainsOf(contents)
  return contents.bases
    .map((base) => {
      const chain = chains.find(({ from, to }) => from <= base.from && base.from <= to)
      return { base, from: base.to, to: chain?.to ?? base.from }
    })
    .filter(({ from, to }) => from <= to)
    .sort((a, b) => a.from - b.from)
}

export const restorableSpans = (contents: Contents): Span[] => joined(usableBases(contents))

/** Few pieces that have all commits after `from`, up to `to`. The chain must be there. */
export function piecesBetween({ pieces }: Contents, from: number, to: number): Piece[] {
  const chosen: Piece[] = []
  for (let at = from, i = 0; at < to; at = chosen.at(-1)!.to) {
    let best = pieces[i]!
    for (; i < pieces.length && pieces[i]!.from <= at; i++) if (pieces[i]!.to > best.to) best = pieces[i]!
    chosen.push(best)
  }
  return chosen
}

/** Without `atMs`, the newest moment. Throws `CASKADE_NO_SUCH_MOMENT`. */
export function chooseMoment(contents: Contents, atMs: number | undefined): { base: Base; time: number } {
  const usable = usableBases(contents)
  const spans = restorableSpans(contents)
  const refusal = (message: string) => new BackupError('CASKADE_NO_SUCH_MOMENT', message)
  const newest = spans.at(-1)?.to
  if (newest === undefined) {
    const base = contents.bases.at(-1)
    throw refusal(
      base === undefined
        ? 'the target has no complete base yet'
        : `the base ${base.name} is of no use: ${gapAfter(contents, base.from)} are missing`,
    )
  }
  const time = atMs === undefined ? newest : endOfMs(atMs)
  // An older moment than the newest must be asked for.
  if (atMs === undefined && [...contents.pieces, ...contents.bases].some(({ to }) => to > newest))
    throw refusal(
      `the target has later changes than ${momentText(newest)}, but ${gapAfter(contents, newest)} are missing, and no base ` +
        'follows them. To restore that moment, name it with --at',
    )
  const found = usable.findLast(({ from, to }) => from <= time && time <= to)
  if (found !== undefined) return { base: found.base, time }
  const nearest = [spans.findLast(({ to }) => to < time)?.to, spans.find(({ from }) => from > time)?.from]
  throw refusal(
    `${momentText(time)} cannot be restored. The nearest moments that can: ` +
      nearest.flatMap((each) => (each === undefined ? [] : momentText(each))).join(' and '),
  )
}

/** The first changes after this time that no piece has. */
export function gapAfter(contents: Contents, time: number): string {
  const chains = chainsOf(contents)
  const from = chains.find((chain) => chain.from <= time && time <= chain.to)?.to ?? time
  const to = chains.find((chain) => chain.from > from)?.from
  return to === undefined ? `the changes after ${momentText(from)}` : `the changes of ${pieceName(from, to)}`
}

/**
 * Objects of earlier times than the result may go: every moment from `oldest` on that can be restored now still can, and so
 * can the newest base. 0: nothing may go.
 */
export function pruneBefore(contents: Contents, oldest: number): number {
  const usable = usableBases(contents)
  const older = usable.findLast(({ from, to }) => from <= oldest && to >= oldest)
  const kept = usable.filter((each) => each.from > oldest || each === older || each === usable.at(-1))
  return kept.length === 0 ? 0 : Math.min(...kept.map(({ base }) => base.from))
}
