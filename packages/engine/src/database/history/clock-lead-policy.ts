import { hybridTimeOf, wallMsOf } from '../../bytes/hybrid-time.js'
import type { CatalogHistory, TimeSpan } from '../../catalog.js'

/*
 * The times of commits never go back, so they can be ahead of the clock. A write that is acknowledged then has a later time
 * than the moments that follow it, and a restore to one of these would lack it: docs/engine/history.md#times-ahead-of-the-clock
 */

/** Clocks that work differ by less. */
const clockToleranceMs = 250
/** Beyond so many spans, the two oldest become one. */
const spansMax = 100

export const isAheadOfClock = (time: number, clockMs: number): boolean => wallMsOf(time) - clockMs > clockToleranceMs

export const coversAheadSpan = ({ ahead = [] }: CatalogHistory, span: TimeSpan): boolean =>
  ahead.some(({ from, to }) => from <= span.from && span.to <= to)

/** Adds a span, up to the end of its last millisecond. Drops those that ended before the history begins. */
export function withAheadSpan(history: CatalogHistory, span: TimeSpan): CatalogHistory {
  const added = { from: span.from, to: hybridTimeOf(wallMsOf(span.to) + 1) - 1 }
  const ahead = mergeSpans([...(history.ahead ?? []), added].filter(({ to }) => to > history.since))
  if (ahead.length > spansMax) ahead.splice(0, 2, { from: ahead[0]!.from, to: ahead[1]!.to })
  return { ...history, ahead }
}

/** Joins the spans that touch or overlap. The result ascends. */
export function mergeSpans(spans: readonly TimeSpan[]): TimeSpan[] {
  const all: { from: number; to: number }[] = []
  for (const { from, to } of spans.toSorted((a, b) => a.from - b.from)) {
    const last = all.at(-1)
    if (last !== undefined && from <= last.to) last.to = Math.max(last.to, to)
    else all.push({ from, to })
  }
  return all
}

/** A clock is looked at once a second. A longer step is a jump, or a pause of the process. As a hybrid time. */
const jumpMin = 2000 * 4096
const jumpsMax = 16

/** Remembers which hybrid times a clock has skipped. If it is set back to one of them, it has been wrong since that jump. */
export class ClockJumps {
  /** The latest that the clock has shown. 0: none yet. */
  latest = 0
  #jumps: TimeSpan[] = []

  observe(time: number): void {
    if (this.latest !== 0 && time - this.latest > jumpMin)
      this.#jumps = [...this.#jumps.slice(1 - jumpsMax), { from: this.latest, to: time }]
    this.latest = Math.max(this.latest, time)
  }

  /** Where the jump over this time began. 0: there was none. */
  jumpStartBefore(time: number): number {
    return this.#jumps.find(({ from, to }) => from <= time && time < to)?.from ?? 0
  }
}
