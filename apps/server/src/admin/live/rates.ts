import type { Rate } from './update.js'

/** Rate and latency histogram of one kind of operation on one node. */
export interface OperationStats {
  perSecond: number
  /** Latency histogram. Bucket k counts operations of 2^k to 2^(k + 1) microseconds, as in `CommandStatistics`. */
  buckets: number[]
}

/** Merges the statistics of several nodes or operation kinds into one total rate, with latency percentiles. */
export function rateOf(groups: readonly OperationStats[]): Rate {
  const buckets: number[] = []
  let [perSecond, count] = [0, 0]
  for (const group of groups) {
    perSecond += group.perSecond
    for (let i = 0; i < group.buckets.length; i++) {
      buckets[i] = (buckets[i] ?? 0) + group.buckets[i]!
      count += group.buckets[i]!
    }
  }
  return count === 0
    ? { perSecond }
    : { perSecond, p50Us: timeAt(buckets, 0.5 * count), p99Us: timeAt(buckets, 0.99 * count) }
}

/**
 * Returns the latency at `rank` in a histogram, in microseconds. Interpolates linearly within a bucket, as Prometheus
 * does.
 */
function timeAt(buckets: readonly number[], rank: number): number {
  let i = 0
  let left = rank
  for (; left > buckets[i]!; i++) left -= buckets[i]!
  const low = i === 0 ? 0 : 2 ** i
  return low + ((2 ** (i + 1) - low) * left) / buckets[i]!
}
