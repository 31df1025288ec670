import type { AttemptId, AttemptKeepalive } from '../journal/transaction-format.js'
import { nameOf } from './fetched-records.js'

/** An attempt of this node that may take long. */
export interface LongAttempt {
  readonly id: AttemptId
  /** Its steps take long, also the unlock after its end. So its last announcement is never withdrawn. */
  readonly isLarge?: boolean
  /** Where it has locks. */
  locked(): Iterable<number>
  /** False while it only waits, perhaps for a partition that has no leader. */
  isProgressing(nowMs: number): boolean
}

const keepaliveEveryMs = 200
/** So long an announcement counts. */
const keepaliveTtlMs = 2000

/** Rule 16 of docs/cluster/transactions.md: which attempts of all nodes are still at work. Only their speed depends on it. */
export class LongAttempts {
  readonly #announce: (attempt: AttemptKeepalive) => void
  /** With the time of the next announcement. */
  readonly #own = new Map<LongAttempt, number>()
  readonly #keepalives = new Map<string, { readonly partitions: readonly number[]; readonly untilMs: number }>()

  /** `announce` tells all other nodes. */
  constructor(announce: (attempt: AttemptKeepalive) => void) {
    this.#announce = announce
  }

  /** Returns what to call at its end. */
  add(attempt: LongAttempt, nowMs: number): () => void {
    this.#own.set(attempt, nowMs + keepaliveEveryMs)
    return () => {
      this.#own.delete(attempt)
      this.#withdraw(attempt)
    }
  }

  /** The deadlines in its partitions run again. */
  #withdraw({ id, isLarge }: LongAttempt): void {
    const known = this.#keepalives.get(nameOf(id))
    if (isLarge || known === undefined || known.partitions.length === 0) return
    this.onKeepalive({ id, partitions: [] }, 0)
    this.#announce({ id, partitions: [] })
  }

  /** Without partitions, it withdraws the announcement before. Rule 7 spares the attempt as long as that said. */
  onKeepalive({ id, partitions }: AttemptKeepalive, nowMs: number): void {
    const name = nameOf(id)
    const untilMs =
      partitions.length > 0 ? nowMs + keepaliveTtlMs : (this.#keepalives.get(name)?.untilMs ?? nowMs + keepaliveTtlMs)
    this.#keepalives.set(name, { partitions, untilMs })
  }

  isAlive(id: AttemptId): boolean {
    return this.#keepalives.has(nameOf(id))
  }

  /** Announces those of this node. Returns the partitions in which any has locks. */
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
