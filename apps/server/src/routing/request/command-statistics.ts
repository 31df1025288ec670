/**
 * Number of latency histogram buckets. Bucket k counts calls of 2^k to 2^(k + 1) microseconds, and bucket 0 also counts
 * shorter calls.
 */
const buckets = 32

/**
 * Call counts, total durations and latency histograms, indexed by command number. They are flat typed arrays because
 * they are updated on the hot path.
 */
export class CommandStatistics {
  calls: Float64Array
  microseconds: Float64Array
  #histograms: Float64Array

  constructor(commands: number) {
    this.calls = new Float64Array(commands)
    this.microseconds = new Float64Array(commands)
    this.#histograms = new Float64Array(commands * buckets)
  }

  add(command: number, microseconds: number, calls = 1): void {
    this.calls[command]! += calls
    this.microseconds[command]! += calls * microseconds
    this.#histograms[command * buckets + 31 - Math.clz32(microseconds | 1)]! += calls
  }

  reset(): void {
    for (const counts of [this.calls, this.microseconds]) counts.fill(0)
    this.#histograms.fill(0)
  }

  /** Adds a command's histogram to `sums`, and returns `sums`. Trailing empty buckets are omitted. */
  addBuckets(command: number, sums: number[]): number[] {
    for (let bucket = 0, left = this.calls[command]!; left > 0; bucket++) {
      const calls = this.#histograms[command * buckets + bucket]!
      sums[bucket] = (sums[bucket] ?? 0) + calls
      left -= calls
    }
    return sums
  }

  /**
   * Returns a cumulative histogram: for each non-empty bucket, its upper bound in microseconds and the number of calls
   * up to that bound.
   */
  histogram(command: number): [bound: number, calls: number][] {
    const found: [number, number][] = []
    let total = 0
    for (let bucket = 0; bucket < buckets; bucket++) {
      const calls = this.#histograms[command * buckets + bucket]!
      total += calls
      if (calls > 0) found.push([2 ** (bucket + 1), total])
    }
    return found
  }
}
