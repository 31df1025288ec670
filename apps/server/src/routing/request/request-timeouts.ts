import type { RunningNode } from '@caskade/cluster'
import type { Now } from '@caskade/cluster/internal'
import type { Runtime } from '@caskade/engine/internal'

interface Member {
  readonly node: RunningNode
  readonly runtime: Runtime
  partitionOf(key: Uint8Array, start: number, end: number): number
}

/** How long a request has waited before it is submitted. */
export interface RequestWait {
  /** The monotonic time of the submission. */
  readonly nowMs: number
  readonly waitedMs: number
  /** Whether an earlier command of the connection has exceeded both the request timeout and `timeoutMsMin`. */
  readonly hasTimedOutAgain: boolean
}

/** The part of the request timeout that is left when a request is submitted. A later submission needs a new one. */
export class Deadline {
  /** The request timeout minus the time already waited, but at least `timeoutMsMin`. */
  readonly timeoutMs: number
  /** The monotonic time at which `timeoutMs` ends. */
  readonly atMs: number
  /** Whether the request has already waited for the entire request timeout. */
  readonly isOverdue: boolean
  readonly #member: Member
  readonly #hasTimedOutAgain: boolean

  constructor(member: Member, timeouts: RequestTimeouts, { nowMs, waitedMs, hasTimedOutAgain }: RequestWait) {
    const leftMs = timeouts.requestTimeoutMs - waitedMs
    this.timeoutMs = Math.max(leftMs, timeouts.timeoutMsMin)
    this.atMs = nowMs + this.timeoutMs
    this.isOverdue = leftMs <= 0
    this.#member = member
    this.#hasTimedOutAgain = hasTimedOutAgain
  }

  /** The timeout for a command to `partition`: 0 if it is overdue and the partition is down. */
  timeoutMsFor(partition: number): number {
    return this.isOverdue && this.#isDown(partition) ? 0 : this.timeoutMs
  }

  /** Whether a command on this key must fail at once, because it is overdue and the key's partition is down. */
  refuses(key: Uint8Array): boolean {
    return this.isOverdue && this.#isDown(this.#member.partitionOf(key, 0, key.length))
  }

  /** Whether waiting for this partition is probably futile. */
  #isDown(partition: number): boolean {
    return this.#hasTimedOutAgain || this.#member.node.strong?.works(partition) !== true
  }
}

/** One reading of the clocks, for requests that had all arrived by then and are submitted in the same turn. */
export class Arrival {
  readonly now: Now
  readonly deadline: Deadline

  constructor({ node, timeouts }: { readonly node: RunningNode; readonly timeouts: RequestTimeouts }) {
    this.now = node.now
    this.deadline = timeouts.deadline()
  }
}

/** The request timeout, and the deadlines that follow from it. */
export class RequestTimeouts {
  /** A command fails if it has no reply this long after its arrival. */
  readonly requestTimeoutMs: number
  readonly #member: Member

  constructor(member: Member, requestTimeoutMs: number) {
    this.#member = member
    this.requestTimeoutMs = requestTimeoutMs
  }

  /** Returns the deadline of a request that is read now. */
  deadline(): Deadline {
    const nowMs = this.#member.runtime.nowMs()
    return this.deadlineAfter({ nowMs, waitedMs: this.queuedMs(nowMs), hasTimedOutAgain: false })
  }

  /** Returns the deadline of a request that has waited, as a command in a Redis pipeline does. */
  deadlineAfter(wait: RequestWait): Deadline {
    return new Deadline(this.#member, this, wait)
  }

  /**
   * Estimates how long a request that is read now has waited because of an event loop stall. Capped at half the request
   * timeout.
   */
  queuedMs(nowMs: number): number {
    return Math.floor(Math.min(this.#member.node.heldUpMs(nowMs), this.requestTimeoutMs / 2))
  }

  /**
   * The minimum timeout for a command. Even a command that has been queued for longer than the request timeout gets
   * this much time, so that the last commands of a long pipeline can still run.
   */
  get timeoutMsMin(): number {
    return this.requestTimeoutMs / 20
  }
}
