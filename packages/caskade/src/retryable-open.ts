import { CaskadeError, type ErrorCode } from '@caskade/engine'
import { realRuntime } from '@caskade/engine/internal'
import type { Database } from './database.js'

/**
 * A database call waits for the next retry of a failed `open` if that retry is due within this time. Otherwise the call
 * fails with the last error.
 */
const shortPauseMs = 20

/** The transient errors after which `open` is retried, each with the minimum time between two attempts. */
const pauseMsByCode: Partial<Record<ErrorCode, number>> = {
  CASKADE_LOCKED: shortPauseMs,
  CASKADE_UNAVAILABLE: shortPauseMs,
  // Retry storage errors less often, because each attempt may replay the log before it fails.
  CASKADE_DISK_FULL: 1000,
  CASKADE_EXHAUSTED: 1000,
  CASKADE_IO: 1000,
  // A rejected login can be transient: the users of a new server may be created after it starts.
  CASKADE_UNAUTHORIZED: 5000,
}

const pauseMsAfter = (error: unknown): number =>
  (error instanceof CaskadeError ? pauseMsByCode[error.code] : undefined) ?? Infinity

export const isRetried = (error: unknown): boolean => pauseMsAfter(error) < Infinity

/**
 * One attempt to open the database. Aborting `lockWait` cancels the wait for the lock; without it, the attempt must not
 * wait.
 */
type Attempt = (lockWait?: AbortSignal) => Promise<Database>
type Subscriber = (database: Database) => void

/**
 * One call of `open`, which the Keyv and unstorage adapters can retry or cancel through `AdapterDatabase`.
 *
 * All adapters that were given the call's promise get the same database. Only one attempt runs at a time, and only the
 * first attempt waits for the directory lock.
 */
export class RetryableOpen {
  static readonly #byOutcome = new WeakMap<object, RetryableOpen>()
  /** The promise that `open` returns: the result of the first attempt. */
  readonly promise: Promise<Database>
  readonly #attempt: Attempt
  readonly #lockWait = new AbortController()
  readonly #subscribers = new Set<Subscriber>()
  #latest: Promise<Database>
  #database: Database | undefined
  /** Earliest time of the next attempt. `Infinity` while an attempt runs, and after success or a permanent failure. */
  #retryAtMs = Infinity

  /**
   * Finds the `open` call behind a promise or an error. The error still identifies the call when a program has wrapped
   * the promise in its own async function.
   */
  static of(outcome: unknown): RetryableOpen | undefined {
    return RetryableOpen.#byOutcome.get(outcome as object)
  }

  constructor(attempt: Attempt) {
    this.#attempt = attempt
    this.promise = this.#latest = this.#track(attempt(this.#lockWait.signal))
    RetryableOpen.#byOutcome.set(this.promise, this)
  }

  /** Starts a new attempt if one is due, and otherwise returns the result of the latest attempt. */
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

  /**
   * Removes a subscriber, and returns the database if it is open. The last subscriber also cancels the wait for the
   * lock, and awaits the running attempt so that its caller can close the database.
   */
  async unsubscribe(subscriber: Subscriber): Promise<Database | undefined> {
    this.#subscribers.delete(subscriber)
    if (this.#subscribers.size > 0) return this.#database
    this.#lockWait.abort(
      new CaskadeError('CASKADE_CLOSED', 'close() was called while open() was still waiting for the directory lock'),
    )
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
