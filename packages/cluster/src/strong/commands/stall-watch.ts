const checkEveryMs = 1000
/** A partition is stalled when writes have waited at so many looks since the last one ended. A change of the leader takes less. */
const stalledChecks = 10
/** After so many looks without a write that waits, the count begins again. */
const idleChecks = 15

/** For each partition: at how many looks writes have waited in vain. Counting looks, and not time, ignores pauses of this process. */
class WaitCounters {
  readonly checks: Uint32Array
  /** Looks since a write has waited. */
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

/** What a node knows of the progress of its partitions. */
export interface StallSources {
  /** The partitions for which writes of this node's clients have no answer yet. */
  awaited(): Iterable<number>
  /** The last entry that this node has applied, and whether it leads and has later ones. */
  progress(partition: number): { readonly commit: number; readonly isPending: boolean }
}

/**
 * Finds the partitions that commit nothing although writes wait, and does not ask why. Only the leader sees an entry whose client
 * has left, and only the node of a client sees a write that reaches no leader. So it watches both.
 */
export class StallWatch {
  readonly #sources: StallSources
  readonly #clientWaits: WaitCounters
  /** By partition: for how many looks this leader has had entries, and committed none. */
  readonly #pendingChecks: Uint32Array
  readonly #commits: Float64Array
  /** A write has failed there since the last look. */
  readonly #failed = new Set<number>()
  #nextCheckAtMs = 0

  constructor(partitions: number, sources: StallSources) {
    this.#sources = sources
    this.#clientWaits = new WaitCounters(partitions)
    this.#pendingChecks = new Uint32Array(partitions)
    this.#commits = new Float64Array(partitions)
  }

  /** A write of this node has ended. */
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
      // While writes wait, a commit proves nothing: each new leader makes one.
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
