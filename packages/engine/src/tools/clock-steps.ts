/*
 * Conversions between store time and the clock. Store time is the clock plus an offset, which `StoreTime` changes when
 * the clock is stepped. Records and the history hold store time, and users see and give times by the clock. See
 * docs/internals/engine/time.md.
 */

/** A change of the offset between the clock and a store's time. */
export interface ClockStep {
  /** The store time from which the offset applies, in milliseconds since the epoch. */
  readonly atMs: number
  /** How far the store's time is ahead of the clock from then on, in milliseconds. Never negative. */
  readonly offsetMs: number
}

/** The latest changes of the offset, oldest first. Before the first, the offset is 0. */
export type ClockSteps = readonly ClockStep[]

export const offsetOf = (steps: ClockSteps): number => (steps.length === 0 ? 0 : steps.at(-1)!.offsetMs)

/** Converts a stored expiry to the time that the clock will then show. 0 means no expiry. */
export const clockExpiryOf = (offsetMs: number, expiresAt: number): number =>
  expiresAt && Math.max(1, expiresAt - offsetMs)

/** Converts an expiry by the clock to store time. 0 means no expiry. */
export const storedExpiryOf = (offsetMs: number, expiresAt: number): number =>
  expiresAt && Math.min(expiresAt + offsetMs, Number.MAX_SAFE_INTEGER)

/** Returns what the clock showed at a store time. */
export const clockTimeOf = (steps: ClockSteps, storeMs: number): number =>
  steps.length === 0 ? storeMs : storeMs - (steps.findLast(({ atMs }) => atMs <= storeMs)?.offsetMs ?? 0)

/** Returns the store times at which the clock showed a time, in ascending order: none if a step forward skipped it. */
export const storeTimesOf = (steps: ClockSteps, clockMs: number): number[] =>
  [{ atMs: -Infinity, offsetMs: 0 }, ...steps].flatMap(({ atMs, offsetMs }, i) =>
    atMs <= clockMs + offsetMs && clockMs + offsetMs < (steps[i]?.atMs ?? Infinity) ? clockMs + offsetMs : [],
  )

/**
 * Returns the store time that a time by the clock means. If the clock showed it twice, the time at which it was set as
 * it is now counts, or else the later one. A time that it never showed is converted by its present setting.
 */
export function storeTimeOf(steps: ClockSteps, clockMs: number): number {
  const [times, presentMs] = [storeTimesOf(steps, clockMs), clockMs + offsetOf(steps)]
  return times.includes(presentMs) ? presentMs : (times.at(-1) ?? presentMs)
}
