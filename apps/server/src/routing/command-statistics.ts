/** Bucket k counts calls of 2^k to 2^(k + 1) microseconds; bucket 0 also shorter ones. */
const buckets = 32

/** Figures by the number of the command. Flat arrays, because every command updates them. */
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

  /** Adds the calls of each bucket to `sums`, and returns it. Empty buckets at the end are left out. */
  addBuckets(command: number, sums: number[]): number[] {
    for (let bucket = 0, left = this.calls[command]!; left > 0; bucket++) {
      const calls = this.#histograms[command * buckets + bucket]!
      sums[bucket] = (sums[bucket] ?? 0) + calls
      left -= calls
    }
    return sums
  }

  /** For each bucket with calls: its upper bound in microseconds, and the number of calls up to it. */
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
