import type { Cancel, Runtime } from '@caskade/engine/internal'
import { overloaded } from './response-limits.js'

/** One request's part of a `ValueBudget`. */
export interface ValueLease extends Disposable {
  /**
   * Adds the bytes that the request is about to receive. Returns a promise if it must wait for them, which rejects with
   * `CASKADE_OVERLOADED` at the monotonic time `deadlineMs`, and resolves if the lease is disposed of.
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
  readonly cancelTimer: Cancel | undefined
}

/** The budget of a node with at least 2 GiB of memory. */
export const valueBudgetBytes: number = 128 << 20

/**
 * Bounds the values that a node's requests have received or are receiving. Requests get their bytes in the order in which
 * they ask. The oldest one never waits, so those that hold bytes cannot block each other, and the budget is exceeded by
 * at most one request.
 */
export class ValueBudget {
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

  lease(): ValueLease {
    const holder = { bytes: 0 }
    this.#holders.add(holder)
    return {
      reserve: (bytes, deadlineMs) => this.#reserve(holder, bytes, deadlineMs),
      settle: (bytes) => {
        this.#add(holder, bytes - holder.bytes)
        this.#admit()
      },
      [Symbol.dispose]: () => {
        if (this.#waits.has(holder)) this.#endWait(holder)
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
      const expire = (): void => {
        this.#waits.delete(holder)
        reject(overloaded())
      }
      const leftMs = Math.max(0, deadlineMs - this.#runtime.nowMs())
      const cancelTimer = Number.isFinite(leftMs) ? this.#runtime.after(leftMs, expire) : undefined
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
    cancelTimer?.()
    this.#add(holder, bytes)
    resolve()
  }
}
