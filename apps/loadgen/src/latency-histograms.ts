import {
  build,
  decodeFromCompressedBase64,
  encodeIntoCompressedBase64,
  type Histogram,
  initWebAssemblySync,
} from 'hdr-histogram-js'
import { operationNames } from './workload.js'

/** Histogram range: 100 ns to one hour, with three significant digits. Each histogram takes about 220 KiB. */
const range = {
  bitBucketSize: 64,
  autoResize: false,
  lowestDiscernibleValue: 100,
  highestTrackableValue: 3_600_000_000_000,
  numberOfSignificantValueDigits: 3,
} as const

let hasWebAssembly: boolean | undefined

/**
 * Initialises the histogram library's WebAssembly module. Returns false if that fails, for example under `ulimit -v`.
 */
function startWebAssembly(): boolean {
  try {
    initWebAssemblySync()
    return true
  } catch {
    return false
  }
}

/**
 * Creates a histogram, preferably in WebAssembly, which records a value in about 30 ns: a fifth of the JavaScript
 * version's time.
 */
function histogram(): Histogram {
  hasWebAssembly ??= startWebAssembly()
  return build({ ...range, useWebAssembly: hasWebAssembly })
}

/** Latencies of the operations that succeeded in one sampling interval. */
export interface IntervalStats {
  /** Number of operations that succeeded. */
  count: number
  /** Median latency, in nanoseconds. */
  p50Ns: number
  /** 99th percentile latency, in nanoseconds. */
  p99Ns: number
  /** Highest latency, in nanoseconds. */
  maxNs: number
}

/**
 * Latency histograms by operation type. `add` records only into the current interval's histograms, and `tick` merges
 * those into the totals.
 */
export class LatencyHistograms {
  readonly #interval = operationNames.map(histogram)
  readonly #total = operationNames.map(histogram)
  readonly #warmUp = histogram()
  readonly #scratch = histogram()
  /** The histograms that `distributions` has created, for `close` to free. */
  readonly #merged: Histogram[] = []

  /** Records an operation's latency. A `warmUp` operation appears in the progress line, but not in the report. */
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

  /**
   * Returns a latency distribution for each operation type that ran, and one named `all` for all types together. They
   * cover the operations up to the last `tick` call, excluding the warm-up.
   */
  distributions(): Map<string, LatencyDistribution> {
    const all = histogram()
    this.#merged.push(all)
    const byName = new Map<string, LatencyDistribution>([['all', new LatencyDistribution(all)]])
    for (const [kind, total] of this.#total.entries()) {
      if (total.totalCount === 0) continue
      all.add(total)
      byName.set(operationNames[kind]!, new LatencyDistribution(total))
    }
    return byName
  }

  /**
   * Frees the histograms, which are not garbage-collected. Distributions obtained earlier must not be used afterwards.
   */
  close(): void {
    for (const each of [...this.#interval, ...this.#total, ...this.#merged, this.#warmUp, this.#scratch]) each.destroy()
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

  /** Returns the latency in microseconds at `percentile`, from 0 to 100. */
  percentileUs(percentile: number): number {
    return this.count === 0 ? 0 : Math.min(this.maxUs, this.#histogram.getValueAtPercentile(percentile) / 1000)
  }

  /**
   * Returns the percentile distribution in HdrHistogram's text format, in milliseconds. The library's JavaScript
   * version formats it, because the WebAssembly version drops zeros after the decimal point (1.005 becomes 1.500).
   */
  percentileText(): string {
    const encoded = encodeIntoCompressedBase64(this.#histogram)
    return decodeFromCompressedBase64(encoded, 64, false).outputPercentileDistribution(5, 1e6)
  }
}
