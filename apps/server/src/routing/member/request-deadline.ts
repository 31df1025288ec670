import type { RunningNode } from '@caskade/cluster'
import type { Runtime } from '@caskade/engine/internal'

interface Cluster {
  readonly node: RunningNode
  readonly runtime: Runtime
}

/** Computes how much of the request timeout is left for the command that is being submitted. */
export class RequestDeadline {
  /** A command fails if it has no reply this long after its arrival. */
  readonly requestTimeoutMs: number
  readonly #cluster: Cluster
  #waitedMs: number | undefined
  #hasTimedOutAgain = false

  constructor(cluster: Cluster, requestTimeoutMs: number) {
    this.#cluster = cluster
    this.requestTimeoutMs = requestTimeoutMs
  }

  /**
   * Called by a Redis connection before it submits commands that arrived `waitedMs` ago. `hasTimedOutAgain` says whether
   * an earlier command of that connection has exceeded both the request timeout and `timeoutMsMin`.
   */
  beginSubmitting(waitedMs: number, hasTimedOutAgain: boolean): void {
    this.#waitedMs = waitedMs
    this.#hasTimedOutAgain = hasTimedOutAgain
  }

  /** Ends the effect of `beginSubmitting`. */
  endSubmitting(): void {
    this.#waitedMs = undefined
    this.#hasTimedOutAgain = false
  }

  /**
   * Estimates how long a request that is read now has waited because of an event loop stall. Capped at half the request
   * timeout.
   */
  queuedMs(nowMs: number): number {
    return Math.floor(Math.min(this.#cluster.node.heldUpMs(nowMs), this.requestTimeoutMs / 2))
  }

  /**
   * The minimum timeout for a command. Even a command that has been queued for longer than the request timeout gets
   * this much time, so that the last commands of a long pipeline can still run.
   */
  get timeoutMsMin(): number {
    return this.requestTimeoutMs / 20
  }

  /**
   * The timeout for a command that is submitted now: the request timeout minus the time already waited, but at least
   * `timeoutMsMin`.
   */
  get timeoutMs(): number {
    const waitedMs = this.#waitedMs ?? this.queuedMs(this.#cluster.runtime.nowMs())
    return Math.max(this.requestTimeoutMs - waitedMs, this.timeoutMsMin)
  }

  /** Whether the command being submitted has already waited for the entire request timeout. */
  get isOverdue(): boolean {
    return (this.#waitedMs ?? 0) >= this.requestTimeoutMs
  }

  /**
   * Whether waiting for this partition is probably futile. Commands for such a partition are rejected immediately if
   * they have already waited past the request timeout.
   */
  isDown(partition: number): boolean {
    return this.#hasTimedOutAgain || this.#cluster.node.strong?.works(partition) !== true
  }

  /** The timeout for a command to `partition`: 0 if it is overdue and the partition is down. */
  timeoutMsFor(partition: number): number {
    return this.isOverdue && this.isDown(partition) ? 0 : this.timeoutMs
  }
}
