import type { AttemptId, WorkingAttempt } from '../journal/transaction-format.js'
import { nameOf } from './fetched-records.js'

/** An attempt of this node that may take long. */
export interface LongAttempt {
  readonly id: AttemptId
  /** Where it has locks. */
  locked(): Iterable<number>
  /** False while it only waits, perhaps for a partition that has no leader. */
  advances(nowMs: number): boolean
}

const announcedEveryMs = 200
/** So long an announcement counts. */
const believedMs = 2000

/** Rule 16 of docs/cluster/transactions.md: which attempts of all nodes are still at work. Only their speed depends on it. */
export class LongAttempts {
  readonly #announce: (attempt: WorkingAttempt) => void
  /** With the time of the next announcement. */
  readonly #own = new Map<LongAttempt, number>()
  readonly #heard = new Map<string, { readonly partitions: readonly number[]; readonly untilMs: number }>()

  /** `announce` tells all other nodes. */
  constructor(announce: (attempt: WorkingAttempt) => void) {
    this.#announce = announce
  }

  /** Returns what to call at its end. */
  add(attempt: LongAttempt, nowMs: number): () => void {
    this.#own.set(attempt, nowMs + announcedEveryMs)
    return () => void this.#own.delete(attempt)
  }

  heard({ id, partitions }: WorkingAttempt, nowMs: number): void {
    this.#heard.set(nameOf(id), { partitions, untilMs: nowMs + believedMs })
  }

  isWorking(id: AttemptId): boolean {
    return this.#heard.has(nameOf(id))
  }

  /** Announces those of this node. Returns the partitions in which any has locks. */
  look(nowMs: number): Set<number> {
    for (const [attempt, atMs] of this.#own) {
      if (atMs > nowMs || !attempt.advances(nowMs)) continue
      const working = { id: attempt.id, partitions: [...new Set(attempt.locked())] }
      this.#own.set(attempt, nowMs + announcedEveryMs)
      this.heard(working, nowMs)
      this.#announce(working)
    }
    for (const [name, { untilMs }] of this.#heard) if (untilMs <= nowMs) this.#heard.delete(name)
    return new Set([...this.#heard.values()].flatMap(({ partitions }) => partitions))
  }
}
