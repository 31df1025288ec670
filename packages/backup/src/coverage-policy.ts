import { hybridTimeOf, type TimeSpan, wallMsOf } from '@caskade/engine'
import { mergeSpans } from '@caskade/engine/internal'
import { type Chain, chainsOf, timelineIn } from './chain-policy.js'
import { BackupError } from './errors.js'
import { type Base, pieceName, type RepositoryContents } from './object-name-format.js'

/* What the names of the objects tell: which moments can be restored, and what may go. All times are hybrid times. */

/** The base and the chain give every time from `from` to `to`, both included. */
export interface UsableBase extends TimeSpan {
  readonly base: Base
  readonly chain: Chain
}

export interface RecoveryPoint {
  readonly base: Base
  readonly chain: Chain
  readonly time: number
}

/** A runner that is alive writes more often. */
const liveRunnerSpan = 60_000 * 4096

/** The last hybrid time of a millisecond. */
export const endOfMs = (wallMs: number): number => hybridTimeOf(wallMs + 1) - 1
/** The last millisecond that ends at this time or before. */
export const lastCompleteMs = (time: number): number => wallMsOf(time + 1) - 1
export const isoTimeOf = (time: number): string => new Date(lastCompleteMs(time)).toISOString()

/** The bases that have their pieces in the chain. The newest is last. */
export const basesInChain = ({ bases }: RepositoryContents, chain: Chain): UsableBase[] =>
  bases
    .filter(({ from, to, timeline }) => chain.from <= from && timelineIn(chain, to) === timeline)
    .map((base) => ({ base, chain, from: base.to, to: chain.to }))
    .sort((a, b) => a.from - b.from)

/** Those of all chains. The newest of the present past is last. */
export const usableBases = (contents: RepositoryContents): UsableBase[] =>
  chainsOf(contents).flatMap((chain) => basesInChain(contents, chain))

export const completeBases = (contents: RepositoryContents): UsableBase[] =>
  usableBases(contents).filter(({ base }) => base.isComplete)

/** A restore to `time` has all writes that were acknowledged up to the result. */
export const exactUpTo = (unsure: readonly TimeSpan[], time: number): number =>
  mergeSpans(unsure).find(({ from, to }) => from < time && time <= to)?.from ?? time

/** The whole milliseconds of the span that are not unsure. */
export function exactSpans(span: TimeSpan, unsure: readonly TimeSpan[]): TimeSpan[] {
  let parts = [span]
  for (const hole of mergeSpans(unsure))
    parts = parts
      .flatMap(({ from, to }) => [
        { from, to: Math.min(to, hole.from) },
        { from: Math.max(from, endOfMs(wallMsOf(hole.to + 1))), to },
      ])
      .filter(({ from, to }) => from <= to)
  return parts
}

export const restorableSpans = (contents: RepositoryContents): TimeSpan[] =>
  mergeSpans(completeBases(contents).flatMap((each) => exactSpans(each, each.chain.unsure)))

const refusal = (message: string) => new BackupError('CASKADE_NO_SUCH_MOMENT', message)

/**
 * Without `atMs`, all that the target has of the present past. `isInexact`: `atMs` may be unsure. Of a moment that two pasts
 * have, the one that has taken the target over later counts. Throws `CASKADE_NO_SUCH_MOMENT`.
 */
export function chooseRecoveryPoint(
  contents: RepositoryContents,
  atMs: number | undefined,
  isInexact = false,
): RecoveryPoint {
  const usable = usableBases(contents)
  const newest = usable.at(-1)
  if (newest === undefined) {
    const base = contents.bases.at(-1)
    throw refusal(
      base === undefined
        ? 'the target has no complete base yet'
        : `the base ${base.name} is of no use: ${gapAfter(contents, base.from)} are missing`,
    )
  }
  // An older moment than the newest must be asked for.
  if (atMs === undefined && hasLaterThan(contents, newest.chain, usable))
    throw refusal(
      `the target has later changes than ${isoTimeOf(newest.to)}, but ${gapAfter(contents, newest.to)} are missing, and no base ` +
        'follows them. To restore that moment, name it with --at',
    )
  const time = atMs === undefined ? newest.to : endOfMs(atMs)
  const covering = usable.filter(({ from, to }) => from <= time && time <= to)
  const last = covering.at(-1)
  if (last === undefined) throw refusal(`${isoTimeOf(time)} cannot be restored${nearestText(contents, time)}`)
  if (atMs !== undefined && !isInexact && exactUpTo(last.chain.unsure, time) < time)
    throw refusal(
      `${isoTimeOf(time)} cannot be restored exactly: a clock was wrong or writes were lost, so it may lack earlier writes. ` +
        `--inexact restores it all the same${nearestText(contents, time)}`,
    )
  // If no base has all its parts, the restore names the missing one.
  const { base, chain } = covering.findLast((each) => each.chain === last.chain && each.base.isComplete) ?? last
  return { base, chain, time }
}

function hasLaterThan(contents: RepositoryContents, newest: Chain, usable: readonly UsableBase[]): boolean {
  const isLater = ({ takeover, to, timeline }: Chain) =>
    // Runners of the release before write no takeovers.
    (takeover - newest.takeover || to - newest.to) > 0 || (timeline === '' && to > newest.to + liveRunnerSpan)
  const isStranded = (base: Base) => base.to > newest.to && !usable.some((each) => each.base === base)
  return chainsOf(contents).some(isLater) || contents.bases.some(isStranded)
}

function nearestText(contents: RepositoryContents, time: number): string {
  const spans = restorableSpans(contents)
  const nearest = [spans.findLast(({ to }) => to < time)?.to, spans.find(({ from }) => from > time)?.from]
  const texts = nearest.flatMap((each) => (each === undefined ? [] : isoTimeOf(each)))
  return texts.length === 0 ? '' : `. The nearest moments that can: ${texts.join(' and ')}`
}

/** The first changes after this time that no piece has. */
export function gapAfter({ pieces }: RepositoryContents, time: number): string {
  const from = mergeSpans(pieces).find((span) => span.from <= time && time <= span.to)?.to ?? time
  const next = pieces.find((piece) => piece.from > from)
  if (next === undefined) return `the changes after ${isoTimeOf(from)}`
  const parent = pieces.find(({ to }) => to === from)?.timeline
  return `the changes of ${pieceName(from, next.from, next.parent, parent)}`
}

/**
 * Objects of earlier times than the result may go: every moment from `oldest` on that can be restored now still can, and so
 * can the newest base. 0: nothing may go.
 */
export function pruneBefore(contents: RepositoryContents, oldest: number): number {
  const usable = completeBases(contents)
  // An abandoned past whose clock was far ahead must not keep everything.
  const endOf = (chain: Chain) => (chain === usable.at(-1)!.chain ? chain.to : exactUpTo(chain.unsure, chain.to))
  const isNeeded = ({ chain }: UsableBase, next: UsableBase | undefined) =>
    next === undefined || (endOf(chain) >= oldest && (next.chain !== chain || next.from > oldest))
  const kept = usable.filter((each, i) => isNeeded(each, usable[i + 1]))
  return kept.length === 0 ? 0 : Math.min(...kept.map(({ base }) => base.from))
}
