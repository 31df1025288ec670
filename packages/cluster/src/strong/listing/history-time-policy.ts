import { type CatalogHistory, hybridTimeOf, type Timeline, type TimeSpan } from '@caskade/engine'
import { coversAheadSpan, isAheadOfClock } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import { majorityOf } from '../../port/partition-config.js'

/*
 * Decides when the change history begins a new timeline (its stretch between two restarts of the cluster), and which
 * timestamps are ahead of the clocks (rules 8 and 9 of docs/internals/engine/history.md).
 */

/** A member's report of its clock and stored times. Sent as JSON. */
export interface TimeReport {
  readonly member: MemberNumber
  /**
   * Per partition, the latest hybrid time that the member found on its disk when its process started. 0 or absent if
   * the member had no complete replica of the partition, or if its journal was damaged.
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
 * Delay before a running cluster's change history begins its first `Timeline` (the period between two cluster
 * restarts). The delay lets all members learn of the timeline before it begins.
 */
const announceMs = 2000
/**
 * The catalog records the time spans in which a fast clock produced timestamps ahead of real time. While the clock
 * stays ahead, the span has to be extended repeatedly, and each extension needs a new topology. So each extension adds
 * this much extra time.
 */
const extendMs = 10_000

/**
 * Decides whether a newly started process must begin a new timeline (the change history between two cluster restarts)
 * before it first reads the history. Returns `go on` to continue the newest timeline, `wait` if more members must
 * report, or else the timeline to begin. `replicas` lists the replicas of each partition.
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
  // For `from`, take the lowest of the partitions' bounds on how far change stream readers have read. A clock that ran
  // ahead may have left future timestamps in some partitions, but no reader has read up to those.
  return {
    from: Math.min(stopped, ...replicas.map((members, partition) => closedAtMost(partition, members, reports))),
    stopped,
    began,
  }
}

/**
 * Returns an upper bound on the closed timestamps (times up to which the history was final) that change stream readers
 * have received for a partition. Every closed timestamp is stored on the disks of two replicas, even if a replica has
 * been added since. The bound is therefore the second highest time on the replicas' disks, or the only time if there is
 * a single replica. A replica that reports no time is assumed to have the highest possible time.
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
 * Checks whether the timestamp `time` comes from a clock that ran ahead of most members' clocks. If so, returns the
 * time span that the catalog must record for it, unless a recorded span already covers it. Otherwise returns
 * `undefined`. `time` must have been observed before the reports were made. `sinceOf` maps the current time to the
 * start of the span.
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
