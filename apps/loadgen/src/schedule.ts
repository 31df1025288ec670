/** Milliseconds of a monotonic clock. All Infinity until the phase starts. */
export interface PhaseTimes {
  startMs: number
  /** Operations before this are warm-up: sent, not reported. */
  measureFromMs: number
  /** No operation starts at or after this. Infinity: the quota ends the phase. */
  stopMs: number
}

/** Decides when a connection starts its next operation. */
export interface Pacer {
  /** The scheduled time of the operation after `sent` others, or Infinity when it may not start yet. */
  intendedMs(sent: number, nowMs: number): number
  /** Whether no more operations will start. */
  isDone(sent: number, nowMs: number): boolean
}

/** Closed loop: the next operation starts when the pipeline has room. A slow server gets fewer requests. */
export function closedLoop(times: PhaseTimes): Pacer {
  return {
    intendedMs: (_sent, nowMs) => (nowMs >= times.startMs && nowMs < times.stopMs ? nowMs : Number.POSITIVE_INFINITY),
    isDone: (_sent, nowMs) => nowMs >= times.stopMs,
  }
}

/**
 * Open loop: operations are due at a constant rate, on one connection after the other, however fast the server is.
 * Latency counts from the scheduled time, so it includes the waits that a stall causes (no coordinated omission).
 */
export function openLoop(times: PhaseTimes, perSecond: number, index: number, connections: number): Pacer {
  const due = (sent: number) => dueMs(times.startMs, perSecond, sent * connections + index)
  return {
    intendedMs: (sent, nowMs) => {
      const at = due(sent)
      return at <= nowMs && at < times.stopMs ? at : Number.POSITIVE_INFINITY
    },
    isDone: (sent, nowMs) =>
      times.startMs === Number.POSITIVE_INFINITY ? nowMs >= times.stopMs : due(sent) >= times.stopMs,
  }
}

/** When operation `number` (from 0) of all connections together is due. */
export function dueMs(startMs: number, perSecond: number, number: number): number {
  return startMs + (number * 1000) / perSecond
}

/** How many operations were due before `nowMs`, the end of the phase at the latest. */
export function dueCount(times: PhaseTimes, perSecond: number, nowMs: number): number {
  const untilMs = Math.min(nowMs, times.stopMs)
  if (untilMs < times.startMs) return 0
  // Rounding may give one too many or too few; `dueMs` decides.
  let count = Math.round(((untilMs - times.startMs) * perSecond) / 1000)
  while (count > 0 && dueMs(times.startMs, perSecond, count - 1) >= untilMs) count--
  while (dueMs(times.startMs, perSecond, count) < untilMs) count++
  return count
}

/** A connection's part of `total`. The first connections get the remainder. */
export function shareOf(total: number, index: number, connections: number): number {
  if (total === Number.POSITIVE_INFINITY) return total
  return Math.floor(total / connections) + (index < total % connections ? 1 : 0)
}

/** Wait before reconnecting: doubles from 10 ms to 1 s. `jitter` in [0, 1) keeps connections from retrying together. */
export function backOffMs(attempt: number, jitter: number): number {
  return Math.min(1000, 10 * 2 ** attempt) * (0.5 + jitter / 2)
}
