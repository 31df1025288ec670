import type { Rate } from './update.js'

/** Operations of one kind on one node. */
export interface OperationStats {
  perSecond: number
  /** See `CommandStatistics.addBuckets`. */
  buckets: number[]
}

/** The rate of all of them together. */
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

/** Assumes that the times in a bucket are spread evenly, as Prometheus does. */
function timeAt(buckets: readonly number[], rank: number): number {
  let i = 0
  let left = rank
  for (; left > buckets[i]!; i++) left -= buckets[i]!
  const low = i === 0 ? 0 : 2 ** i
  return low + ((2 ** (i + 1) - low) * left) / buckets[i]!
}
