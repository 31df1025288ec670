import type { LatencyDistribution } from './latency-histograms.js'
import type { PhaseResult, Sample } from './phase-run.js'

/** Throughput and latency of the operations that succeeded, excluding the warm-up. */
interface LatencySummary {
  /** Number of operations. */
  n: number
  /** Operations per second. */
  opsPerSec: number
  /** Mean latency, in microseconds. */
  meanUs: number
  /** Median latency, in microseconds. */
  p50Us: number
  /** 90th percentile latency, in microseconds. */
  p90Us: number
  /** 99th percentile latency, in microseconds. */
  p99Us: number
  /** 99.9th percentile latency, in microseconds. */
  p999Us: number
  /** 99.99th percentile latency, in microseconds. */
  p9999Us: number
  /** Highest latency, in microseconds. */
  maxUs: number
}

interface VerifySummary {
  /** Number of values that were checked. */
  checked: number
  /** Number of violations by type: `wrong-key`, `corrupt`, `stale`, `lost` and `foreign`. */
  violations: Record<string, number>
  /** Total number of violations. */
  violationCount: number
  /** Descriptions of the first ten violations. */
  examples: string[]
}

/** The results of one phase of a load generator run, from which all report formats are produced. */
export interface PhaseSummary {
  /** Name of the benchmark, such as `ycsb-a`. */
  bench: string
  /** Name of the measured system, such as `resp://127.0.0.1:7379`. */
  subject: string
  /** `load` inserts the records, `run` executes the workload, and `verify` reads and checks every record. */
  phase: 'load' | 'run' | 'verify'
  /** How the phase ended. `server-gone` means that no connection was possible for the `--reconnect` time. */
  outcome: PhaseResult['outcome']
  /** Start time of the phase, in ISO 8601 format. */
  startedAt: string
  /** Time from the end of the warm-up to the last measured reply, in milliseconds. */
  measuredMs: number
  /** Throughput and latency by operation type. The first entry, `all`, covers all types together. */
  latencies: Record<string, LatencySummary>
  /** Number of failed operations and connection attempts, including those of the warm-up. */
  errorCount: number
  /** Number of errors by category, such as `-OOM`, `http 503` or `timeout`. */
  errors: Record<string, number>
  /** The first error message of each category. */
  errorMessages: Record<string, string>
  /** Number of reads that found a record missing. */
  absent: number
  /** Number of established connections that were lost. */
  disconnects: number
  /**
   * The requested operations per second, and the numbers of operations that started over 1 ms late or were never sent.
   * `undefined` unless the phase ran with `--rate`.
   */
  openLoop: { rate: number; late: number; unsent: number } | undefined
  /** Verification results. `undefined` without `--verify` or `--verify-only`, and in the load phase. */
  verify: VerifySummary | undefined
  /** CPU time that the load generator used, as a fraction of one core. */
  clientCpu: number
  /** The phase's settings as display text, by label. */
  settings: Record<string, string>
  /** Statistics of each second of the phase, warm-up included. */
  samples: Sample[]
  /** Points of the latency plot by operation type, as `[percentile, microseconds]`. */
  curves: Record<string, [number, number][]>
}

export interface PhaseLabel {
  bench: string
  subject: string
  phase: PhaseSummary['phase']
  startedAt: string
  rate: number | undefined
  verified: boolean
  settings: Record<string, string>
}

export function summarize(label: PhaseLabel, result: PhaseResult): PhaseSummary {
  const { tally, measuredMs } = result
  const distributions = [...result.latencies.distributions()]
  const { rate, verified, ...labels } = label
  return {
    ...labels,
    outcome: result.outcome,
    measuredMs,
    latencies: Object.fromEntries(distributions.map(([name, each]) => [name, summarizeLatency(each, measuredMs)])),
    errorCount: tally.errorCount,
    errors: Object.fromEntries(tally.errors),
    errorMessages: Object.fromEntries(tally.errorMessages),
    absent: tally.absent,
    disconnects: tally.disconnects,
    openLoop: rate === undefined ? undefined : { rate, late: tally.late, unsent: result.unsent },
    verify: verified
      ? {
          checked: tally.verified,
          violations: Object.fromEntries(tally.violations),
          violationCount: tally.violationCount,
          examples: tally.violationExamples,
        }
      : undefined,
    clientCpu: result.clientCpu,
    samples: result.samples,
    curves: Object.fromEntries(distributions.map(([name, each]) => [name, percentileCurve(each)])),
  }
}

function summarizeLatency(latency: LatencyDistribution, measuredMs: number): LatencySummary {
  return {
    n: latency.count,
    opsPerSec: measuredMs > 0 ? Math.round((latency.count * 1000) / measuredMs) : 0,
    meanUs: round(latency.meanUs),
    p50Us: round(latency.percentileUs(50)),
    p90Us: round(latency.percentileUs(90)),
    p99Us: round(latency.percentileUs(99)),
    p999Us: round(latency.percentileUs(99.9)),
    p9999Us: round(latency.percentileUs(99.99)),
    maxUs: round(latency.maxUs),
  }
}

/**
 * Returns the points of a latency-by-percentile plot. The percentiles p are evenly spaced in log(1 / (1 - p)). The plot
 * ends at the highest percentile that the number of operations can resolve, such as 99.9 for 1,000 operations.
 */
function percentileCurve(latency: LatencyDistribution): [number, number][] {
  const points: [number, number][] = []
  const stepsPerDecade = 20
  const steps = Math.floor(Math.log10(Math.max(1, latency.count)) * stepsPerDecade)
  for (let step = 0; step <= steps; step++) {
    const percentile = 100 * (1 - 10 ** (-step / stepsPerDecade))
    points.push([percentile, round(latency.percentileUs(percentile))])
  }
  return points
}

const round = (us: number) => Math.round(us * 10) / 10
