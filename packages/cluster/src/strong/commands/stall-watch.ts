const lookEveryMs = 1000
/** A partition is stalled when writes have waited at so many looks since the last one ended. A change of the leader takes less. */
const stalledLooks = 10
/** After so many looks without a write that waits, the count begins again. */
const idleLooks = 15

/** For each partition: at how many looks writes have waited in vain. Counting looks, and not time, ignores pauses of this process. */
class Waits {
  readonly looks: Uint32Array
  /** Looks since a write has waited. */
  readonly #idle: Uint32Array

  constructor(partitions: number) {
    this.looks = new Uint32Array(partitions)
    this.#idle = new Uint32Array(partitions)
  }

  look(partition: number, waits: boolean): void {
    if (waits) {
      this.looks[partition]!++
      this.#idle[partition] = 0
    } else if (++this.#idle[partition]! >= idleLooks) this.looks[partition] = 0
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
  readonly #ofClients: Waits
  /** By partition: for how many looks this leader has had entries, and committed none. */
  readonly #pendingLooks: Uint32Array
  readonly #commits: Float64Array
  /** A write has failed there since the last look. */
  readonly #failed = new Set<number>()
  #looksAtMs = 0

  constructor(partitions: number, sources: StallSources) {
    this.#sources = sources
    this.#ofClients = new Waits(partitions)
    this.#pendingLooks = new Uint32Array(partitions)
    this.#commits = new Float64Array(partitions)
  }

  /** A write of this node has ended. */
  noteWrite(partition: number, isAnswered: boolean): void {
    if (isAnswered) this.#ofClients.looks[partition] = 0
    else this.#failed.add(partition)
  }

  tick(nowMs: number): void {
    if (nowMs < this.#looksAtMs) return
    this.#looksAtMs = nowMs + lookEveryMs
    const awaited = new Set([...this.#failed, ...this.#sources.awaited()])
    this.#failed.clear()
    for (let partition = 0; partition < this.#commits.length; partition++) {
      const { commit, isPending } = this.#sources.progress(partition)
      const hasCommitted = commit !== this.#commits[partition]
      this.#commits[partition] = commit
      this.#pendingLooks[partition] = isPending && !hasCommitted ? this.#pendingLooks[partition]! + 1 : 0
      // While writes wait, a commit proves nothing: each new leader makes one.
      if (hasCommitted && !awaited.has(partition)) this.#ofClients.looks[partition] = 0
      this.#ofClients.look(partition, awaited.has(partition))
    }
  }

  get stalled(): number[] {
    const looksOf = (partition: number) => Math.max(this.#ofClients.looks[partition]!, this.#pendingLooks[partition]!)
    return [...this.#commits.keys()].filter((partition) => looksOf(partition) >= stalledLooks)
  }
}
