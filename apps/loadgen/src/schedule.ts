/** A phase's boundaries, in milliseconds of a monotonic clock. All are `Infinity` until the phase starts. */
export interface PhaseTimes {
  startMs: number
  /** End of the warm-up. Operations scheduled earlier are sent, but not reported. */
  measureFromMs: number
  /**
   * Time from which no more operations start. `Infinity` if the phase instead ends after a fixed number of operations.
   */
  stopMs: number
}

/** Decides when a connection starts its next operation. */
export interface Pacer {
  /**
   * Returns the scheduled time of the next operation, given the number already `sent`, or `Infinity` if it may not
   * start yet.
   */
  intendedMs(sent: number, nowMs: number): number
  /** Whether no more operations will start. */
  isDone(sent: number, nowMs: number): boolean
}

/**
 * Returns a closed-loop pacer: an operation starts whenever the pipeline has a free slot, so a slow server gets fewer
 * requests.
 */
export function closedLoop(times: PhaseTimes): Pacer {
  return {
    intendedMs: (_sent, nowMs) => (nowMs >= times.startMs && nowMs < times.stopMs ? nowMs : Number.POSITIVE_INFINITY),
    isDone: (_sent, nowMs) => nowMs >= times.stopMs,
  }
}

/**
 * Returns an open-loop pacer: operations are due at a constant rate, round-robin over the connections, however fast the
 * server is. Latency is measured from the scheduled time, so it includes the queueing that a stall causes (no
 * coordinated omission).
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

/** Returns the scheduled time of operation `number`, counted from 0 across all connections. */
export function dueMs(startMs: number, perSecond: number, number: number): number {
  return startMs + (number * 1000) / perSecond
}

/** Returns how many operations were due before `nowMs` or the end of the phase, whichever is earlier. */
export function dueCount(times: PhaseTimes, perSecond: number, nowMs: number): number {
  const untilMs = Math.min(nowMs, times.stopMs)
  if (untilMs < times.startMs) return 0
  // Rounding may be off by one, so correct the estimate against `dueMs`.
  let count = Math.round(((untilMs - times.startMs) * perSecond) / 1000)
  while (count > 0 && dueMs(times.startMs, perSecond, count - 1) >= untilMs) count--
  while (dueMs(times.startMs, perSecond, count) < untilMs) count++
  return count
}

/** Returns a connection's share of `total`. The first connections get the remainder. */
export function shareOf(total: number, index: number, connections: number): number {
  if (total === Number.POSITIVE_INFINITY) return total
  return Math.floor(total / connections) + (index < total % connections ? 1 : 0)
}

/**
 * Returns the delay before a reconnection attempt, which doubles from 10 ms to 1 s. `jitter`, in [0, 1), keeps
 * connections from retrying together.
 */
export function backOffMs(attempt: number, jitter: number): number {
  return Math.min(1000, 10 * 2 ** attempt) * (0.5 + jitter / 2)
}
