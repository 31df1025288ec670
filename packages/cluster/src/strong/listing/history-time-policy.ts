import { type CatalogHistory, hybridTimeOf, type Timeline, type TimeSpan } from '@caskade/engine'
import { coversAheadSpan, isAheadOfClock } from '@caskade/engine/internal'
import type { MemberNumber } from '../../port/identity.js'
import { majorityOf } from '../../port/partition-config.js'

/* Rules 8 and 9 of docs/engine/history.md: when a timeline begins, and which times are ahead of the clocks. */

/** What a member answers. It is sent as JSON. */
export interface TimeReport {
  readonly member: MemberNumber
  /** By partition: the latest hybrid time that its disk had when the process started. 0 or absent: it had no copy. */
  readonly found: readonly number[]
  readonly startedMs: number
  readonly clockMs: number
  /** The process has run in the newest timeline. */
  readonly isInTimeline: boolean
  /** The id that it gives to a timeline, if it begins one. */
  readonly ownId: string
  /** Of its catalog. */
  readonly revision: number
}

/** The first timeline of a running cluster begins so much later, so that all members know it by then. */
const announceMs = 2000
/** While a clock stays ahead, its span is extended by so much at a time: each time costs a new topology. */
const extendMs = 10_000

/**
 * What a process does before it first reads the history: go on in the newest timeline, wait for more reports, or begin one.
 * `replicas`: those of each partition.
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
  // The lowest, since a clock that was ahead leaves times in some partitions that no reader has reached.
  return {
    from: Math.min(stopped, ...replicas.map((members, partition) => closedAtMost(partition, members, reports))),
    stopped,
    began,
  }
}

/**
 * Every time that a reader has got is on two disks of the partition, or on its only one. That also holds if it has got another
 * owner since. An owner that tells nothing may have any time.
 */
function closedAtMost(partition: number, replicas: readonly MemberNumber[], reports: readonly TimeReport[]): number {
  const times = new Map(replicas.map((replica) => [replica, Number.MAX_SAFE_INTEGER]))
  for (const { member, found } of reports) if (found[partition]) times.set(member, found[partition])
  return [...times.values()].sort((a, b) => b - a)[replicas.length > 1 ? 1 : 0]!
}

/** The median, and of two in the middle the earlier one. */
const commonClockMs = (reports: readonly TimeReport[]): number =>
  reports.map(({ clockMs }) => clockMs).sort((a, b) => a - b)[(reports.length - 1) >> 1]!

/**
 * The span that the catalog lacks, if `time` is ahead of most clocks. `time` was seen before the reports were made.
 * `sinceOf` gets the present time, and tells since when it may have been ahead.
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
