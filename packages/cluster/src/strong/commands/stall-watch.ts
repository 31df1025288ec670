const checkEveryMs = 1000
/**
 * `StallWatch` checks each partition once a second. A partition counts as stalled once this many checks have found
 * writes waiting and none completing. A leader change takes less time, so a normal failover is not reported.
 */
const stalledChecks = 10
/**
 * If this many consecutive stall checks find no write waiting in a partition, its count towards a stall is reset to 0.
 */
const idleChecks = 15

/**
 * Counts, per partition, how often the once-a-second stall check has found writes waiting. Elapsed time is not used,
 * because a pause of this process would then look like a stall.
 */
class WaitCounters {
  readonly checks: Uint32Array
  /** Per partition, the number of consecutive stall checks that found no write waiting. */
  readonly #idle: Uint32Array

  constructor(partitions: number) {
    this.checks = new Uint32Array(partitions)
    this.#idle = new Uint32Array(partitions)
  }

  check(partition: number, waits: boolean): void {
    if (waits) {
      this.checks[partition]!++
      this.#idle[partition] = 0
    } else if (++this.#idle[partition]! >= idleChecks) this.checks[partition] = 0
  }
}

/** The progress information that `StallWatch` polls. */
export interface StallSources {
  /** Returns the partitions in which writes of this node's clients are still unanswered. */
  awaited(): Iterable<number>
  /**
   * Returns the last entry that this node has applied, and whether the node leads the partition and has uncommitted
   * entries.
   */
  progress(partition: number): { readonly commit: number; readonly isPending: boolean }
}

/**
 * Detects partitions that commit nothing although writes are waiting, whatever the cause. `StrongPartitions` ticks it
 * and reports the result.
 *
 * It watches both the leader side and the client side: only the leader sees an entry whose client has left, and only
 * the client's node sees a write that reaches no leader.
 */
export class StallWatch {
  readonly #sources: StallSources
  readonly #clientWaits: WaitCounters
  /**
   * Per partition, the number of consecutive stall checks at which this node, as leader, had uncommitted entries and
   * its commit index had not advanced.
   */
  readonly #pendingChecks: Uint32Array
  readonly #commits: Float64Array
  /** Partitions in which a write has failed since the last check. */
  readonly #failed = new Set<number>()
  #nextCheckAtMs = 0

  constructor(partitions: number, sources: StallSources) {
    this.#sources = sources
    this.#clientWaits = new WaitCounters(partitions)
    this.#pendingChecks = new Uint32Array(partitions)
    this.#commits = new Float64Array(partitions)
  }

  /**
   * Records the end of one of this node's writes. `isAnswered` is false if the outcome was `unavailable` or
   * `uncertain`.
   */
  recordWrite(partition: number, isAnswered: boolean): void {
    if (isAnswered) this.#clientWaits.checks[partition] = 0
    else this.#failed.add(partition)
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextCheckAtMs) return
    this.#nextCheckAtMs = nowMs + checkEveryMs
    const awaited = new Set([...this.#failed, ...this.#sources.awaited()])
    this.#failed.clear()
    for (let partition = 0; partition < this.#commits.length; partition++) {
      const { commit, isPending } = this.#sources.progress(partition)
      const hasCommitted = commit !== this.#commits[partition]
      this.#commits[partition] = commit
      this.#pendingChecks[partition] = isPending && !hasCommitted ? this.#pendingChecks[partition]! + 1 : 0
      // Let a commit clear the stall count only if no client write is waiting. Every new leader commits an empty entry,
      // so a commit does not prove that client writes succeed.
      if (hasCommitted && !awaited.has(partition)) this.#clientWaits.checks[partition] = 0
      this.#clientWaits.check(partition, awaited.has(partition))
    }
  }

  get stalled(): number[] {
    const checksOf = (partition: number) =>
      Math.max(this.#clientWaits.checks[partition]!, this.#pendingChecks[partition]!)
    return [...this.#commits.keys()].filter((partition) => checksOf(partition) >= stalledChecks)
  }
}
