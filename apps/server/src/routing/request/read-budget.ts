import { type Cancel, invariant, type Runtime } from '@caskade/engine/internal'
import { RequestError } from '../../keyspace/request-error.js'

/** One request's part of a `ReadBudget`. */
export interface ReadLease extends Disposable {
  /**
   * Adds the bytes that the request is about to fetch. Returns a promise if it must wait for them, which rejects with
   * `CASKADE_OVERLOADED` at the monotonic time `deadlineMs`.
   */
  reserve(bytes: number, deadlineMs: number): Promise<void> | undefined
  /** Replaces all that is reserved with the bytes that the request now holds. */
  settle(bytes: number): void
}

interface Holder {
  bytes: number
}

interface Wait {
  readonly bytes: number
  readonly resolve: () => void
  readonly cancelTimer: Cancel
}

/** The budget of a node with at least 2 GiB of memory. */
export const readBudgetBytes: number = 128 << 20

/**
 * Bounds the values that a node's requests have fetched or are fetching. Requests get their bytes in the order in which
 * they ask. The oldest one never waits, so those that hold bytes cannot block each other, and the budget is exceeded by
 * at most one request.
 */
export class ReadBudget {
  readonly #bytesMax: number
  readonly #runtime: Pick<Runtime, 'after' | 'nowMs'>
  /** The oldest comes first. */
  readonly #holders = new Set<Holder>()
  readonly #waits = new Map<Holder, Wait>()
  #usedBytes = 0

  constructor(bytesMax: number, runtime: Pick<Runtime, 'after' | 'nowMs'>) {
    this.#bytesMax = bytesMax
    this.#runtime = runtime
  }

  lease(): ReadLease {
    const holder = { bytes: 0 }
    this.#holders.add(holder)
    return {
      reserve: (bytes, deadlineMs) => this.#reserve(holder, bytes, deadlineMs),
      settle: (bytes) => {
        this.#add(holder, bytes - holder.bytes)
        this.#admit()
      },
      [Symbol.dispose]: () => {
        invariant(!this.#waits.has(holder), 'a request must not end while it waits for its read budget')
        this.#holders.delete(holder)
        this.#add(holder, -holder.bytes)
        this.#admit()
      },
    }
  }

  get #oldest(): Holder | undefined {
    return this.#holders.values().next().value
  }

  #fits(bytes: number): boolean {
    return this.#usedBytes + bytes <= this.#bytesMax
  }

  #add(holder: Holder, bytes: number): void {
    holder.bytes += bytes
    this.#usedBytes += bytes
  }

  #reserve(holder: Holder, bytes: number, deadlineMs: number): Promise<void> | undefined {
    if ((this.#waits.size === 0 && this.#fits(bytes)) || holder === this.#oldest) return void this.#add(holder, bytes)
    return new Promise((resolve, reject) => {
      const cancelTimer = this.#runtime.after(Math.max(0, deadlineMs - this.#runtime.nowMs()), () => {
        this.#waits.delete(holder)
        reject(new RequestError('CASKADE_OVERLOADED', 'too many large reads are in progress: try again'))
      })
      this.#waits.set(holder, { bytes, resolve, cancelTimer })
    })
  }

  #admit(): void {
    if (this.#waits.size === 0) return
    const oldest = this.#oldest!
    if (this.#waits.has(oldest)) this.#endWait(oldest)
    for (const [holder, { bytes }] of this.#waits) {
      if (!this.#fits(bytes)) return
      this.#endWait(holder)
    }
  }

  #endWait(holder: Holder): void {
    const { bytes, resolve, cancelTimer } = this.#waits.get(holder)!
    this.#waits.delete(holder)
    cancelTimer()
    this.#add(holder, bytes)
    resolve()
  }
}
