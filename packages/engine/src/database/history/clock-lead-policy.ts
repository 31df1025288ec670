import { hybridTimeOf, wallMsOf } from '../../bytes/hybrid-time.js'
import type { CatalogHistory, TimeSpan } from '../../interface/catalog.js'
import type { ClockSteps } from '../../tools/clock-steps.js'

/*
 * Tracks the periods in which commit timestamps run ahead of the clock, which can happen because timestamps never
 * decrease. A write acknowledged in such a period has a timestamp in the future, so a point-in-time restore to a moment
 * just after the write would miss it. See docs/internals/engine/history.md#times-ahead-of-the-clock.
 */

/** Tolerated lead of a timestamp over the clock. Correctly working clocks differ by less. */
const clockToleranceMs = 250
/**
 * Maximum number of recorded periods in which timestamps ran ahead of the clock. Beyond it, the two oldest are merged.
 */
const spansMax = 100

export const isAheadOfClock = (time: number, clockMs: number): boolean => wallMsOf(time) - clockMs > clockToleranceMs

export const coversAheadSpan = ({ ahead = [] }: CatalogHistory, span: TimeSpan): boolean =>
  ahead.some(({ from, to }) => from <= span.from && span.to <= to)

/**
 * Adds a period in which timestamps ran ahead of the clock to `history.ahead`, extended to the end of its last
 * millisecond. Drops the periods that ended before the retained history begins.
 */
export function withAheadSpan(history: CatalogHistory, span: TimeSpan): CatalogHistory {
  const added = { from: span.from, to: hybridTimeOf(wallMsOf(span.to) + 1) - 1 }
  const ahead = mergeSpans([...(history.ahead ?? []), added].filter(({ to }) => to > history.since))
  if (ahead.length > spansMax) ahead.splice(0, 2, { from: ahead[0]!.from, to: ahead[1]!.to })
  return { ...history, ahead }
}

/**
 * Returns the times that the clock has shown again after it was last set back, unless the history has recorded them.
 * Commits with these timestamps may have been made earlier.
 */
export function lastStepBack(history: CatalogHistory, steps: ClockSteps): TimeSpan | undefined {
  const sizeAt = (i: number): number => steps[i]!.offsetMs - (steps[i - 1]?.offsetMs ?? 0)
  const index = steps.findLastIndex((_, i) => sizeAt(i) > 0)
  if (index < 0) return undefined
  const { atMs } = steps[index]!
  const span = { from: hybridTimeOf(atMs - sizeAt(index)), to: hybridTimeOf(atMs) }
  return span.to <= history.since || coversAheadSpan(history, span) ? undefined : span
}

/** Merges spans that touch or overlap, and returns them in ascending order. */
export function mergeSpans(spans: readonly TimeSpan[]): TimeSpan[] {
  const all: { from: number; to: number }[] = []
  for (const { from, to } of spans.toSorted((a, b) => a.from - b.from)) {
    const last = all.at(-1)
    if (last !== undefined && from <= last.to) last.to = Math.max(last.to, to)
    else all.push({ from, to })
  }
  return all
}

/**
 * Minimum clock advance between two observations that counts as a jump: 2 seconds, in hybrid time units. The clock is
 * observed once a second, so a larger advance means that the clock jumped or the process was paused.
 */
const jumpMin = 2000 * 4096
const jumpsMax = 16

/**
 * Remembers the ranges of hybrid time that the clock has jumped over. If the clock is later set back into such a range,
 * it has been wrong since that jump.
 */
export class ClockJumps {
  /** Highest hybrid time observed so far, or 0 before the first observation. */
  latest = 0
  #jumps: TimeSpan[] = []

  observe(time: number): void {
    if (this.latest !== 0 && time - this.latest > jumpMin)
      this.#jumps = [...this.#jumps.slice(1 - jumpsMax), { from: this.latest, to: time }]
    this.latest = Math.max(this.latest, time)
  }

  /** If the clock once jumped forward over `time`, returns the time at which that jump began. Otherwise returns 0. */
  jumpStartBefore(time: number): number {
    return this.#jumps.find(({ from, to }) => from <= time && time < to)?.from ?? 0
  }
}
