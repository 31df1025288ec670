import { type ClockSteps, hybridTimeOf, type TimeSpan, wallMsOf } from '@caskade/engine'
import { clockTimeOf, mergeSpans, offsetOfCopy, storeTimeOf, storeTimesOf } from '@caskade/engine/internal'
import type { MultiMasterAge } from './backup-options.js'
import { type Chain, chainsOf, timelineIn } from './chain-policy.js'
import { BackupError } from './errors.js'
import { multiMasterPointOf } from './multi-master-policy.js'
import { type Base, type Publication, pieceName, type RepositoryContents } from './object-name-format.js'

/*
 * Determines from object names alone which recovery points can be restored and which objects can be pruned. Times are
 * hybrid timestamps.
 */

/**
 * A base (full) backup and a gapless series of incremental backups, which together can restore every time from `from`
 * to `to`, inclusive.
 */
export interface UsableBase extends TimeSpan {
  readonly base: Base
  readonly chain: Chain
}

export interface RecoveryPoint {
  readonly base: Base
  readonly chain: Chain
  readonly time: number
}

/** One minute in hybrid timestamp units. A running backup uploads changes more often than that. */
const liveRunnerSpan = 60_000 * 4096

/** Returns the last hybrid timestamp within a millisecond. */
export const endOfMs = (wallMs: number): number => hybridTimeOf(wallMs + 1) - 1
/** Returns the last millisecond that ends at or before this hybrid timestamp. */
export const lastCompleteMs = (time: number): number => wallMsOf(time + 1) - 1
/** Returns what the database's clock showed at the last millisecond that ends at or before this hybrid timestamp. */
export const dateOf = (steps: ClockSteps, time: number): Date => new Date(clockTimeOf(steps, lastCompleteMs(time)))
export const isoTimeOf = (steps: ClockSteps, time: number): string => dateOf(steps, time).toISOString()

export const ageOf = (steps: ClockSteps, { upTo, unreachableNodes }: Publication): MultiMasterAge => ({
  multiMasterAt: dateOf(steps, upTo),
  ...(unreachableNodes > 0 && { unreachableNodes }),
})

/**
 * Returns the base (full) backups whose start and end times lie within this gapless series of incremental backups,
 * newest last.
 */
export const basesInChain = ({ bases }: RepositoryContents, chain: Chain): UsableBase[] =>
  bases
    .filter(({ from, to, timeline }) => chain.from <= from && timelineIn(chain, to) === timeline)
    .map((base) => ({ base, chain, from: base.to, to: chain.to }))
    .sort((a, b) => a.from - b.from)

/**
 * Returns the base (full) backups whose start and end times lie within a gapless series of incremental backups. The
 * last entry is the newest base backup of the current series.
 */
export const usableBases = (contents: RepositoryContents): UsableBase[] =>
  chainsOf(contents).flatMap((chain) => basesInChain(contents, chain))

export const completeBases = (contents: RepositoryContents): UsableBase[] =>
  usableBases(contents).filter(({ base }) => base.isComplete)

/**
 * Returns the time up to which a restore to `time` contains every acknowledged write. That is `time` itself, unless it
 * lies in an `unsure` span (one with a wrong clock or lost writes), in which case it is that span's start.
 */
export const exactUpTo = (unsure: readonly TimeSpan[], time: number): number =>
  mergeSpans(unsure).find(({ from, to }) => from < time && time <= to)?.from ?? time

/**
 * Returns the parts of `span` that can be restored exactly. It removes the `unsure` spans (those with a wrong clock or
 * lost writes), in whole milliseconds.
 */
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

/**
 * Returns a span by the clock, without the moments that a restore would not find in it: those that the clock skipped,
 * or showed again outside the span.
 */
export function datesOfSpan(steps: ClockSteps, span: TimeSpan): { from: Date; to: Date }[] {
  const [firstMs, lastMs] = [lastCompleteMs(span.from), lastCompleteMs(span.to)]
  const isInSpan = (clockMs: number): boolean => {
    const ms = storeTimeOf(steps, clockMs)
    return storeTimesOf(steps, clockMs).length > 0 && firstMs <= ms && ms <= lastMs
  }
  // The result of `isInSpan` changes only at these times.
  const edges = [firstMs, lastMs + 1, ...steps.map(({ atMs }) => atMs)]
    .flatMap((ms) => [ms, ...steps.map(({ offsetMs }) => ms - offsetMs)])
    .filter((ms) => ms <= clockTimeOf(steps, lastMs) + 1)
    .sort((a, b) => a - b)
  const ranges = edges.slice(1).map((to, i) => ({ from: edges[i]!, to }))
  return mergeSpans(ranges.filter(({ from, to }) => from < to && isInSpan(from))).map(({ from, to }) => ({
    from: new Date(from),
    to: new Date(to - 1),
  }))
}

const refusal = (message: string) => new BackupError('CASKADE_NO_SUCH_MOMENT', message)

/**
 * Chooses the base backup and the chain of incremental backups from which to restore the time `atMs`, by default the
 * newest recovery point. If the database was cloned or rolled back and two branches cover that time, the one that
 * became the backup's source later wins. `isInexact` allows a time that cannot be restored exactly. Throws
 * `CASKADE_NO_SUCH_MOMENT`.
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
        ? 'the backup target has no complete base backup yet: wait for the first one to finish'
        : `the base backup ${base.name} cannot be restored: ${gapAfter(contents, base.from)} are missing`,
    )
  }
  // If the backup has later changes beyond a gap, never fall back silently to an older recovery point. The user must
  // request that point explicitly.
  if (atMs === undefined && hasLaterThan(contents, newest.chain, usable))
    throw refusal(
      `the latest state cannot be restored: ${gapAfter(contents, newest.to)} are missing, and there is no ` +
        `later base backup. To restore the last moment before that gap, give --at ${isoTimeOf(contents.clockSteps, newest.to)}`,
    )
  const time = atMs === undefined ? newest.to : endOfMs(storeTimeOf(contents.clockSteps, atMs))
  const moment = atMs === undefined ? isoTimeOf(contents.clockSteps, time) : new Date(atMs).toISOString()
  const covering = usable.filter(({ from, to }) => from <= time && time <= to)
  const last = covering.at(-1)
  if (last === undefined) throw refusal(`${moment} cannot be restored${nearestText(contents, time)}`)
  if (
    atMs !== undefined &&
    !isInexact &&
    (exactUpTo(last.chain.unsure, time) < time || storeTimesOf(contents.clockSteps, atMs).length === 0)
  )
    throw refusal(
      `a restore to ${moment} may lack earlier writes, because a clock was wrong or writes were ` +
        `lost. Use --inexact to restore it anyway${nearestText(contents, time)}`,
    )
  // Prefer a complete base backup. If there is none, use an incomplete one, so that the restore reports which object is
  // missing.
  const complete = covering.filter((each) => each.chain === last.chain && each.base.isComplete)
  return bestPoint(contents, complete.length > 0 ? complete : [last], time)
}

/**
 * Chooses among the bases of one chain that can restore `time`, given oldest first. It is the newest one, unless only an
 * older one has multi-master changes from after the newest began. Those keys would otherwise go back to older states.
 */
function bestPoint(contents: RepositoryContents, usable: readonly UsableBase[], time: number): RecoveryPoint {
  const points = usable.map(({ base, chain }) => ({ base, chain, time }))
  const newest = points.at(-1)!
  return points.findLast((point) => multiMasterPointOf(contents, point).changesTo > newest.base.from) ?? newest
}

/** Returns the end of the last of these complete bases' chain as a recovery point. */
export function newestPoint(contents: RepositoryContents, complete: readonly UsableBase[]): RecoveryPoint | undefined {
  const last = complete.at(-1)
  const inChain = complete.filter(({ chain }) => chain === last!.chain)
  return last && bestPoint(contents, inChain, last.to)
}

function hasLaterThan(contents: RepositoryContents, newest: Chain, usable: readonly UsableBase[]): boolean {
  const isLater = ({ takeover, to, timeline }: Chain) =>
    // Older releases write neither timeline ids nor the takeover markers that order the series of incremental backups.
    // A series without a timeline id therefore also counts as later if it ends more than `liveRunnerSpan` after
    // `newest`.
    (takeover - newest.takeover || to - newest.to) > 0 || (timeline === '' && to > newest.to + liveRunnerSpan)
  const isStranded = (base: Base) => base.to > newest.to && !usable.some((each) => each.base === base)
  return chainsOf(contents).some(isLater) || contents.bases.some(isStranded)
}

function nearestText(contents: RepositoryContents, time: number): string {
  const spans = restorableSpans(contents)
  const nearest = [spans.findLast(({ to }) => to < time)?.to, spans.find(({ from }) => from > time)?.from]
  const texts = nearest.flatMap((each) => (each === undefined ? [] : isoTimeOf(contents.clockSteps, each)))
  return texts.length === 0 ? '' : `. The nearest restorable moments: ${texts.join(' and ')}`
}

/** Describes, for an error message, the first changes after `time` that are in no incremental backup. */
export function gapAfter({ pieces, clockSteps }: RepositoryContents, time: number): string {
  const from = mergeSpans(pieces).find((span) => span.from <= time && time <= span.to)?.to ?? time
  const next = pieces.find((piece) => piece.from > from)
  if (next === undefined) return `the changes after ${isoTimeOf(clockSteps, from)}`
  const parent = pieces.find(({ to }) => to === from)?.timeline
  return `the changes of ${pieceName(from, next.from, next.parent, parent)}`
}

/** Returns the offset that separates the backup's expiries from the clock, which shows `clockMs`. */
export const expiryOffsetMs = ({ clockSteps: steps, pieces }: RepositoryContents, clockMs: number): number =>
  offsetOfCopy(
    { timeMs: Math.max(steps.at(-1)?.atMs ?? 0, wallMsOf(pieces.at(-1)?.to ?? 0)), steps, isExact: false },
    clockMs,
  )

/**
 * Returns the time before which objects can be pruned, or 0 if none can. Pruning preserves every recovery point from
 * `oldest` on, the newest base backup, and the one from which the newest recovery point is restored.
 */
export function pruneBefore(contents: RepositoryContents, oldest: number): number {
  const usable = completeBases(contents)
  // If a branch of the database's history was abandoned after a clone or rollback, it counts as ending at its last
  // exactly restorable time. Otherwise a branch whose clock was far ahead would stay within the retention period, and
  // block all pruning.
  const endOf = (chain: Chain) => (chain === usable.at(-1)!.chain ? chain.to : exactUpTo(chain.unsure, chain.to))
  const isNeeded = ({ chain }: UsableBase, next: UsableBase | undefined) =>
    next === undefined || (endOf(chain) >= oldest && (next.chain !== chain || next.from > oldest))
  const kept = usable.filter((each, i) => isNeeded(each, usable[i + 1]))
  const newest = newestPoint(contents, usable)
  return newest === undefined ? 0 : Math.min(...[...kept, newest].map(({ base }) => base.from))
}
