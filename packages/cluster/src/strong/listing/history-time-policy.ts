import { type CatalogHistory, hybridTimeOf, type Timeline, type TimeSpan } from '@caskade/engine'
import { coversAheadSpan, isAheadOfClock } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import { majorityOf } from '../../port/partition-config.js'

/*
 * Decides when the change history begins a new timeline (its stretch between two restarts of the cluster), and which
 * timestamps are ahead of the clocks (rules 8 and 9 of docs/engine/history.md).
 */

/** A member's report of its clock and stored times. Sent as JSON. */
export interface TimeReport {
  readonly member: MemberNumber
  /**
   * Per partition, the latest hybrid time on the member's disk when its process started. 0 or absent if the member had
   * no replica of the partition.
   */
  readonly found: readonly number[]
  readonly startedMs: number
  readonly clockMs: number
  /**
   * Whether the member's process has run in the newest timeline: the stretch of change history since the cluster's last
   * restart.
   */
  readonly isInTimeline: boolean
  /**
   * The id that the member's process will use if it begins a new timeline (the change history between two restarts).
   */
  readonly ownId: string
  /** Revision of the member's catalog. */
  readonly revision: number
}

/**
 * Delay before a running cluster's first `Timeline` (stretch of change history) begins, so that all members know of it
 * by then.
 */
const announceMs = 2000
/**
 * Amount by which a span of future timestamps is extended while a clock stays ahead. Each extension needs a new
 * topology.
 */
const extendMs = 10_000

/**
 * Decides what a process does before it first reads the change history: continue in the newest timeline (the history
 * between two restarts), wait for more reports, or begin the returned timeline. `replicas` lists the replicas of each
 * partition.
 */
export function timelineStep(
  newest: Timeline | undefined,
  reports: readonly TimeReport[],
  replicas: readonly (readonly MemberNumber[])[],
): 'go on' | 'wait' | Omit<Timeline, 'id'> {
  if (reports.some(({ isInTimeline, ownId }) => isInTimeline || ownId === newest?.id)) {
    const from = hybridTimeOf(commonClockMs(reports) + announceMs)
    return newest === undefined ? { from, began: from } : 'go on'
  }
  const reporters = new Set(reports.map(({ member }) => member))
  if (replicas.some((members) => members.filter((replica) => reporters.has(replica)).length < majorityOf(members)))
    return 'wait'
  const began = hybridTimeOf(Math.min(...reports.map(({ startedMs }) => startedMs)))
  const stopped = Math.max(...reports.map(({ found }) => Math.max(0, ...found))) || began
  // Use the minimum over all partitions, because a clock that was ahead leaves times in some partitions that no reader
  // has reached.
  return {
    from: Math.min(stopped, ...replicas.map((members, partition) => closedAtMost(partition, members, reports))),
    stopped,
    began,
  }
}

/**
 * Returns an upper bound on the closed times that readers have received for a partition. Every such time is on two of
 * the partition's disks, or on its only disk, even if a replica has been added since. A replica that reports no time
 * may have any time.
 */
function closedAtMost(partition: number, replicas: readonly MemberNumber[], reports: readonly TimeReport[]): number {
  const times = new Map(replicas.map((replica) => [replica, Number.MAX_SAFE_INTEGER]))
  for (const { member, found } of reports) if (found[partition]) times.set(member, found[partition])
  return [...times.values()].sort((a, b) => b - a)[replicas.length > 1 ? 1 : 0]!
}

/** Returns the median of the reported clocks. With an even number, the earlier of the two middle clocks is used. */
const commonClockMs = (reports: readonly TimeReport[]): number =>
  reports.map(({ clockMs }) => clockMs).sort((a, b) => a - b)[(reports.length - 1) >> 1]!

/**
 * Returns the span of future timestamps to add to the catalog, if `time` is ahead of most clocks and not covered yet.
 * `time` must have been observed before the reports were made. `sinceOf` receives the current time, and returns since
 * when timestamps may have been ahead.
 */
export function missingAhead(
  history: CatalogHistory,
  time: number,
  reports: readonly TimeReport[],
  sinceOf: (now: number) => number,
): TimeSpan | undefined {
  const clockMs = commonClockMs(reports)
  if (!isAheadOfClock(time, clockMs) || coversAheadSpan(history, { from: hybridTimeOf(clockMs), to: time }))
    return undefined
  const from = sinceOf(hybridTimeOf(clockMs))
  return { from, to: coversAheadSpan(history, { from, to: from }) ? time + extendMs * 4096 : time }
}
