import type { AttemptId, AttemptKeepalive } from '../journal/transaction-format.js'
import { nameOf } from './fetched-records.js'

/** A long-running transaction attempt that this node coordinates. */
export interface LongAttempt {
  readonly id: AttemptId
  /**
   * Whether this transaction attempt runs its command in a worker thread. If so, its keepalive is not cancelled when
   * the attempt ends, but is left to expire. Its final unlock is slow, like all its requests to the leaders, so
   * commands may still be waiting for its locks.
   */
  readonly isLarge?: boolean
  /** Returns the partitions in which the attempt holds locks. */
  locked(): Iterable<number>
  /**
   * Whether the attempt is making progress. False while it only waits, for example for a partition without a leader.
   */
  isProgressing(nowMs: number): boolean
}

const keepaliveEveryMs = 200
/** How long a keepalive stays valid. */
const keepaliveTtlMs = 2000

/**
 * Tracks which long-running transaction attempts of all nodes are still alive, and broadcasts keepalives for this
 * node's own attempts (transactions.md, rule 16).
 *
 * `Transactions` ticks it, and uses it to keep live attempts from being treated as abandoned, and to extend the
 * deadlines of commands that wait for them. Safety never depends on a keepalive.
 */
export class LongAttempts {
  readonly #announce: (attempt: AttemptKeepalive) => void
  /** This node's long-running transaction attempts, each with the time of its next keepalive. */
  readonly #own = new Map<LongAttempt, number>()
  readonly #keepalives = new Map<string, { readonly partitions: readonly number[]; readonly untilMs: number }>()

  /** `announce` broadcasts a keepalive to all other nodes. */
  constructor(announce: (attempt: AttemptKeepalive) => void) {
    this.#announce = announce
  }

  /** Starts sending keepalives for an attempt. Returns a function to call when the attempt ends. */
  add(attempt: LongAttempt, nowMs: number): () => void {
    this.#own.set(attempt, nowMs + keepaliveEveryMs)
    return () => {
      this.#own.delete(attempt)
      this.#withdraw(attempt)
    }
  }

  /**
   * Cancels a transaction attempt's keepalive. The deadlines of commands in the partitions that it has locked are then
   * no longer extended.
   */
  #withdraw({ id, isLarge }: LongAttempt): void {
    const known = this.#keepalives.get(nameOf(id))
    if (isLarge || known === undefined || known.partitions.length === 0) return
    this.onKeepalive({ id, partitions: [] }, 0)
    this.#announce({ id, partitions: [] })
  }

  /**
   * Records a transaction's keepalive. An empty partition list cancels the previous keepalive, so that the deadlines of
   * waiting commands are no longer extended. The transaction still counts as alive rather than abandoned
   * (transactions.md, rule 7) until the previous keepalive would have expired.
   */
  onKeepalive({ id, partitions }: AttemptKeepalive, nowMs: number): void {
    const name = nameOf(id)
    const untilMs =
      partitions.length > 0 ? nowMs + keepaliveTtlMs : (this.#keepalives.get(name)?.untilMs ?? nowMs + keepaliveTtlMs)
    this.#keepalives.set(name, { partitions, untilMs })
  }

  /** Number of this node's attempts that send keepalives. */
  get ownCount(): number {
    return this.#own.size
  }

  isAlive(id: AttemptId): boolean {
    return this.#keepalives.has(nameOf(id))
  }

  /**
   * Sends the due keepalives of this node's attempts. Returns the partitions in which any node's long attempt holds
   * locks.
   */
  tick(nowMs: number): Set<number> {
    for (const [attempt, atMs] of this.#own) {
      const isProgressing = attempt.isProgressing(nowMs)
      if (!isProgressing) this.#withdraw(attempt)
      if (atMs > nowMs || !isProgressing) continue
      const keepalive = { id: attempt.id, partitions: [...new Set(attempt.locked())] }
      this.#own.set(attempt, nowMs + keepaliveEveryMs)
      this.onKeepalive(keepalive, nowMs)
      this.#announce(keepalive)
    }
    for (const [name, { untilMs }] of this.#keepalives) if (untilMs <= nowMs) this.#keepalives.delete(name)
    return new Set([...this.#keepalives.values()].flatMap(({ partitions }) => partitions))
  }
}
