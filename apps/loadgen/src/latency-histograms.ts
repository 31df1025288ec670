import {
  build,
  decodeFromCompressedBase64,
  encodeIntoCompressedBase64,
  type Histogram,
  initWebAssemblySync,
} from 'hdr-histogram-js'
import { operationNames } from './workload.js'

/** From 100 ns to an hour with three significant digits; about 220 KiB for each histogram. */
const range = {
  bitBucketSize: 64,
  autoResize: false,
  lowestDiscernibleValue: 100,
  highestTrackableValue: 3_600_000_000_000,
  numberOfSignificantValueDigits: 3,
} as const

let hasWebAssembly: boolean | undefined

/** It fails under `ulimit -v`, for example. */
function startWebAssembly(): boolean {
  try {
    initWebAssemblySync()
    return true
  } catch {
    return false
  }
}

/** WebAssembly takes about 30 ns per value, a fifth of the JavaScript version. */
function histogram(): Histogram {
  hasWebAssembly ??= startWebAssembly()
  return build({ ...range, useWebAssembly: hasWebAssembly })
}

/** Latencies since the last `tick`. */
export interface IntervalStats {
  count: number
  p50Ns: number
  p99Ns: number
  maxNs: number
}

/**
 * Latencies by kind of operation. Values are added to the histogram of the current interval only; `tick` adds it to the
 * total.
 */
export class LatencyHistograms {
  readonly #interval = operationNames.map(histogram)
  readonly #total = operationNames.map(histogram)
  readonly #warmUp = histogram()
  readonly #scratch = histogram()

  /** `warmUp`: only for the live line, not for the report. */
  add(kind: number, latencyMs: number, warmUp: boolean): void {
    const ns = Math.min(range.highestTrackableValue, Math.max(0, Math.round(latencyMs * 1e6)))
    if (warmUp) this.#warmUp.recordValue(ns)
    else this.#interval[kind]!.recordValue(ns)
  }

  tick(): IntervalStats {
    const all = this.#scratch
    all.reset()
    for (const [kind, interval] of this.#interval.entries()) {
      if (interval.totalCount === 0) continue
      all.add(interval)
      this.#total[kind]!.add(interval)
      interval.reset()
    }
    if (this.#warmUp.totalCount > 0) all.add(this.#warmUp)
    this.#warmUp.reset()
    return {
      count: all.totalCount,
      p50Ns: all.getValueAtPercentile(50),
      p99Ns: all.getValueAtPercentile(99),
      maxNs: all.totalCount > 0 ? all.maxValue : 0,
    }
  }

  /** Up to the last tick and without the warm-up: `all`, and each kind of operation that ran. */
  distributions(): Map<string, LatencyDistribution> {
    const all = histogram()
    const byName = new Map<string, LatencyDistribution>([['all', new LatencyDistribution(all)]])
    for (const [kind, total] of this.#total.entries()) {
      if (total.totalCount === 0) continue
      all.add(total)
      byName.set(operationNames[kind]!, new LatencyDistribution(total))
    }
    return byName
  }

  /** Frees the histograms, which are not garbage-collected. Distributions taken before must not be used afterwards. */
  close(): void {
    for (const each of [...this.#interval, ...this.#total, this.#warmUp, this.#scratch]) each.destroy()
  }
}

export class LatencyDistribution {
  readonly #histogram: Histogram

  constructor(source: Histogram) {
    this.#histogram = source
  }

  get count(): number {
    return this.#histogram.totalCount
  }

  get meanUs(): number {
    return this.count === 0 ? 0 : this.#histogram.mean / 1000
  }

  get maxUs(): number {
    return this.count === 0 ? 0 : this.#histogram.maxValue / 1000
  }

  /** `percentile`: 0 to 100. */
  percentileUs(percentile: number): number {
    return this.count === 0 ? 0 : Math.min(this.maxUs, this.#histogram.getValueAtPercentile(percentile) / 1000)
  }

  /**
   * HdrHistogram's text of the percentile distribution, in milliseconds. Written by the library's JavaScript version:
   * the WebAssembly one loses zeros after the decimal point (1.005 becomes 1.500).
   */
  percentileText(): string {
    const encoded = encodeIntoCompressedBase64(this.#histogram)
    return decodeFromCompressedBase64(encoded, 64, false).outputPercentileDistribution(5, 1e6)
  }
}
