import type { Availability, Verdict } from '@caskade/server/verify'
import type { ChaosOptions } from './chaos-options.js'
import type { Findings } from './loaded-cluster.js'
import type { ResourceUse } from './resource-watch.js'

interface Measured {
  readonly pastDeadline: number
  readonly pastDeadlineWithoutCore: number
  readonly convergedAfterMs: number | undefined
  readonly conditionalWrites: number | undefined
  readonly memoryMiB: ResourceUse
  readonly descriptors: ResourceUse
}

/** docs/internals/cluster/testing.md#chaos describes the fields. */
export type ChaosReport = ReturnType<typeof chaosReport>

export const messagesMax = 10
const latencyGoal = 'p99 at most twice as before'
const isMissed = (goal: string | false): goal is string => goal !== false

/** Without a verdict, the run has not reached its end. */
export function chaosReport(
  options: ChaosOptions,
  findings: Findings,
  verdict: Verdict | undefined,
  measured: Measured,
) {
  const { checks = [], availability = {}, undecided, longestWithoutWrite } = verdict ?? {}
  const { messages: own, writableWithCoresMs, ...stats } = findings
  const unproven = checks
    .filter(({ operations }) => operations === 0)
    .map(({ promise }) => `no answer shows: ${promise}`)
  const messages = [...own, ...checks.flatMap(({ violations }) => violations), ...unproven]
  const phases = Object.entries(availability).map(([name, each]) => phaseOf(name, each, availability.before))
  const byPlan = missedByPlan(options, phases, measured)
  const withCores = missedAlways(
    { ...findings, ...writableWithCoresMs },
    measured.pastDeadline - measured.pastDeadlineWithoutCore,
  )
  return {
    violations: messages.length,
    missed: [...missedAlways(findings, measured.pastDeadline), ...byPlan].filter(isMissed),
    // A percentile cannot be corrected for the time without a core.
    missedWithCores: [...withCores, ...byPlan].filter(isMissed).filter((goal) => !goal.endsWith(latencyGoal)),
    operations: checks.reduce((sum, { operations }) => sum + operations, 0),
    undecided,
    partitions: options.partitions,
    layout: options.layout,
    ...stats,
    leftOut: options.leftOut,
    longestWithoutWrite,
    ...measured,
    phases,
    messages: messages.slice(0, messagesMax),
    repeat: options.repeat,
  }
}

function phaseOf(name: string, stats: Availability, before: Availability | undefined) {
  const isCompared = before !== undefined && name !== 'start' && name !== 'before'
  return {
    name,
    ...stats,
    answeredPercent: Math.floor(100_000 * (1 - stats.failedOnce / stats.requests)) / 1000,
    p99TimesBefore: isCompared ? Number((stats.p99Ms / before.p99Ms).toFixed(2)) : undefined,
  }
}

const missedAlways = (findings: Findings, pastDeadline: number) => [
  pastDeadline > 0 && 'no request past its deadline',
  findings.writableAfterKillMs.some((ms) => ms >= 2000) && 'writable within 2 s after a kill',
  findings.writableAfterCutMs.some((ms) => ms >= 5000) && 'writable within 5 s after a cut',
  findings.writableWithBrokenLinkMs.some((ms) => ms >= 8000) && 'writable at every node within 8 s of a broken link',
  findings.demotedAfterMs.some((ms) => ms > 30_000) && 'an unfit node leads nothing after 30 s',
  findings.eventualWritesInSplit.some(({ acknowledged }) => acknowledged === 0) &&
    'eventual writes on both sides of a split',
]

function missedByPlan(
  { plan }: ChaosOptions,
  phases: readonly ReturnType<typeof phaseOf>[],
  { memoryMiB, descriptors }: Measured,
) {
  const grows = ({ grown = 0, overTime }: ResourceUse) => grown > 0.1 * Math.max(0, ...overTime)
  if (plan === 'steady') return [grows(memoryMiB) && 'flat memory', grows(descriptors) && 'flat descriptors']
  return phases.flatMap(({ name, answeredPercent, failedTwice, p99TimesBefore }) => {
    if (p99TimesBefore === undefined) return []
    if (plan === 'replace') return [answeredPercent < 99.9 && '99.9 % answered']
    return [p99TimesBefore > 2 && `${name}: ${latencyGoal}`, failedTwice > 0 && `${name}: no request fails twice`]
  })
}
