import type { PhaseSummary } from './report-summary.js'
import { formatUs } from './report-text.js'

/** A condition that fails a run, such as `p99>10ms`. */
export interface FailCondition {
  /** The condition as given to `--fail-if`. */
  text: string
  /** Returns a message with the measured value if the condition is met, otherwise `undefined`. */
  failure: (stats: FailStats) => string | undefined
}

export interface FailStats {
  /**
   * Returns a latency percentile in microseconds for one operation type or for `all`. Returns `undefined` for a type of
   * which no operation succeeded.
   */
  percentileUs: (operation: string, percentile: number) => number | undefined
  maxUs: (operation: string) => number | undefined
  operations: number
  errors: number
  opsPerSec: number
}

const latencyUnitsUs: Record<string, number> = { ns: 0.001, us: 1, µs: 1, ms: 1000, s: 1_000_000 }
const rateUnits: Record<string, number> = { '': 1, k: 1000, m: 1_000_000 }

const compare: Record<string, (left: number, right: number) => boolean> = {
  '>': (left, right) => left > right,
  '>=': (left, right) => left >= right,
  '<': (left, right) => left < right,
  '<=': (left, right) => left <= right,
}

const grammar =
  'expected a latency (p99>10ms, max>1s, read.p99.9>=2ms; p50 to p99.99, in ns, us, ms or s), ' +
  'errors (errors>0, errors>0.1%) or a rate (ops/s<50K)'

const conditionPattern =
  /^\s*(?:([a-z-]+)\.)?(p\d{1,2}(?:\.\d+)?|max|errors|ops\/s)\s*([<>]=?)\s*(\d+(?:\.\d+)?)\s*([a-zµ%]*)\s*$/i

export function parseFailIf(text: string): FailCondition {
  const match = conditionPattern.exec(text)
  if (match === null) throw new Error(`--fail-if '${text}' is not a condition: ${grammar}`)
  const [, operation = 'all', metric = '', operator = '', number = '', unit = ''] = match
  const holds = compare[operator]!
  const limit = Number(number)
  if (metric === 'errors' || metric === 'ops/s') {
    if (operation !== 'all')
      throw new Error(
        `--fail-if '${text}': ${metric} applies to all operations together, so it must not have a prefix such as ` +
          '"read."',
      )
    return metric === 'errors' ? errorsCondition(text, holds, limit, unit) : rateCondition(text, holds, limit, unit)
  }
  const unitUs = latencyUnitsUs[unit]
  if (unitUs === undefined) throw new Error(`--fail-if '${text}' needs a unit: ${grammar}`)
  const percentile = metric === 'max' ? undefined : Number(metric.slice(1))
  return {
    text,
    failure: (stats) => {
      const us = percentile === undefined ? stats.maxUs(operation) : stats.percentileUs(operation, percentile)
      if (us === undefined) return `no ${operation === 'all' ? 'operation' : operation} succeeded`
      return holds(us, limit * unitUs)
        ? `${operation === 'all' ? '' : `${operation} `}${metric} is ${formatUs(us)}`
        : undefined
    },
  }
}

type Comparison = (left: number, right: number) => boolean

function errorsCondition(text: string, holds: Comparison, limit: number, unit: string): FailCondition {
  if (unit !== '' && unit !== '%') throw new Error(`--fail-if '${text}': errors must be a count or a percentage`)
  return {
    text,
    failure: ({ errors, operations }) => {
      const value = unit === '%' ? (100 * errors) / Math.max(1, errors + operations) : errors
      return holds(value, limit) ? `errors are ${value}${unit}` : undefined
    },
  }
}

function rateCondition(text: string, holds: Comparison, limit: number, unit: string): FailCondition {
  const factor = rateUnits[unit.toLowerCase()]
  if (factor === undefined) throw new Error(`--fail-if '${text}': the unit of ops/s must be K or M, got "${unit}"`)
  return {
    text,
    failure: ({ opsPerSec }) => (holds(opsPerSec, limit * factor) ? `ops/s are ${opsPerSec}` : undefined),
  }
}

/** Returns one failure message for each condition that is met. */
export function failures(conditions: readonly FailCondition[], stats: FailStats): string[] {
  return conditions.flatMap(({ text, failure }) => {
    const reason = failure(stats)
    return reason === undefined ? [] : [`failed: ${text}: ${reason}`]
  })
}

export function failStats(summary: PhaseSummary, percentileUs: FailStats['percentileUs']): FailStats {
  const all = summary.latencies.all!
  return {
    percentileUs,
    maxUs: (operation) => summary.latencies[operation]?.maxUs,
    operations: all.n,
    errors: summary.errorCount,
    opsPerSec: all.opsPerSec,
  }
}
