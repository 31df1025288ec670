import { CaskadeError, type ErrorCode } from '@caskade/engine'
import { realRuntime } from '@caskade/engine/internal'
import type { Database } from './database.js'

/** A call waits for the next attempt if that is due within this time. Otherwise it gets the last error. */
const shortPauseMs = 20

/** The failures that can pass, and the minimum time between two attempts. */
const pauseMsByCode: Partial<Record<ErrorCode, number>> = {
  CASKADE_LOCKED: shortPauseMs,
  CASKADE_UNAVAILABLE: shortPauseMs,
  // Such an attempt may replay the log before it fails.
  CASKADE_DISK_FULL: 1000,
  CASKADE_EXHAUSTED: 1000,
  CASKADE_IO: 1000,
  // A new server may get its users after its start.
  CASKADE_UNAUTHORIZED: 5000,
}

const pauseMsAfter = (error: unknown): number =>
  (error instanceof CaskadeError ? pauseMsByCode[error.code] : undefined) ?? Infinity

export const isRetried = (error: unknown): boolean => pauseMsAfter(error) < Infinity

/** `lockWait` ends the wait for the lock. Without it, the attempt must not wait. */
type Attempt = (lockWait?: AbortSignal) => Promise<Database>
type Subscriber = (database: Database) => void

/** One call of `open`, which adapters can repeat or cancel. All adapters that were given its promise get the same database. */
export class RetryableOpen {
  static readonly #byOutcome = new WeakMap<object, RetryableOpen>()
  /** What `open` returns. */
  readonly promise: Promise<Database>
  readonly #attempt: Attempt
  readonly #lockWait = new AbortController()
  readonly #subscribers = new Set<Subscriber>()
  #latest: Promise<Database>
  #database: Database | undefined
  /** `Infinity` while an attempt runs, and after its result is final. */
  #retryAtMs = Infinity

  /** By the promise of `open`, or by its error, which also passes through the async functions of a program. */
  static of(outcome: unknown): RetryableOpen | undefined {
    return RetryableOpen.#byOutcome.get(outcome as object)
  }

  constructor(attempt: Attempt) {
    this.#attempt = attempt
    this.promise = this.#latest = this.#track(attempt(this.#lockWait.signal))
    RetryableOpen.#byOutcome.set(this.promise, this)
  }

  /** The result of a new attempt if one is due, and otherwise that of the latest. */
  retry(): Promise<Database> {
    const leftMs = this.#retryAtMs - realRuntime.nowMs()
    if (Math.floor(leftMs) > shortPauseMs) return this.#latest
    this.#retryAtMs = Infinity
    this.#latest = this.#track(leftMs > 0 ? realRuntime.sleep(leftMs).then(() => this.#attempt()) : this.#attempt())
    return this.#latest
  }

  subscribe(subscriber: Subscriber): void {
    this.#subscribers.add(subscriber)
    if (this.#database !== undefined) subscriber(this.#database)
  }

  /** The last subscriber ends the wait for the lock, and awaits the running attempt so that it can close the database. */
  async unsubscribe(subscriber: Subscriber): Promise<Database | undefined> {
    this.#subscribers.delete(subscriber)
    if (this.#subscribers.size > 0) return this.#database
    this.#lockWait.abort(new CaskadeError('CASKADE_CLOSED', 'the database was closed while it waited for its lock'))
    return this.#latest.catch(() => undefined)
  }

  async #track(attempt: Promise<Database>): Promise<Database> {
    try {
      this.#database = await attempt
    } catch (error) {
      this.#retryAtMs = realRuntime.nowMs() + pauseMsAfter(error)
      if (error instanceof CaskadeError) RetryableOpen.#byOutcome.set(error, this)
      throw error
    }
    for (const subscriber of this.#subscribers) subscriber(this.#database)
    return this.#database
  }
}
