import type { Database } from './database.js'
import { isRetried, RetryableOpen } from './retryable-open.js'

/**
 * For each failed `open` call that has caused a process warning, whether the latest warning said that the open will be
 * retried.
 */
const warned = new WeakMap<object, boolean>()

/**
 * The database handle of one Keyv store or unstorage driver, which may still be opening.
 *
 * After a failed `open`, the adapter's next call retries it: no timer runs in the background. Adapters that were given
 * the same `open` promise share its retries through `RetryableOpen`.
 */
export class AdapterDatabase {
  readonly #given: object
  readonly #warns: boolean
  readonly #listeners: ((database: Database) => void)[] = []
  #retryableOpen: RetryableOpen | undefined
  #database: Database | undefined
  /** The latest attempt to open the database. All calls await this one promise, which keeps them in order. */
  #current: Promise<Database>
  #hasFailed = false
  #isReleased = false

  /** With `warns`, a failed `open` also emits a process warning, because Keyv and cache-manager swallow errors. */
  constructor(given: Database | Promise<Database>, { warns = true } = {}) {
    this.#given = given
    this.#warns = warns
    this.#subscribe(given)
    const first = Promise.resolve(given)
    // The `open` may have failed already. Later calls report that error, so prevent an unhandled rejection.
    first.catch(() => {})
    this.#current = this.#track(this.#retryableOpen?.retry() ?? first)
  }

  get(): Promise<Database> {
    if (this.#hasFailed && this.#retryableOpen !== undefined && !this.#isReleased) {
      this.#hasFailed = false
      this.#current = this.#track(this.#retryableOpen.retry())
    }
    return this.#current
  }

  /**
   * Runs `listener` once the database is open, before any pending adapter call receives the database. This also holds
   * if another adapter retried the `open`.
   */
  whenOpen(listener: (database: Database) => void): void {
    if (this.#database === undefined) this.#listeners.push(listener)
    else listener(this.#database)
  }

  /** Stops waiting and retrying. Returns the database if it was opened, and the caller must close it. */
  async release(): Promise<Database | undefined> {
    this.#isReleased = true
    return this.#retryableOpen?.unsubscribe(this.#onOpen) ?? this.#current.catch(() => undefined)
  }

  readonly #onOpen = (database: Database): void => {
    this.#database = database
    for (const listener of this.#listeners.splice(0)) listener(database)
  }

  #subscribe(outcome: unknown): void {
    this.#retryableOpen ??= RetryableOpen.of(outcome)
    this.#retryableOpen?.subscribe(this.#onOpen)
  }

  #track(attempt: Promise<Database>): Promise<Database> {
    attempt.then(this.#onOpen).catch((error: unknown) => {
      this.#hasFailed = true
      if (this.#isReleased) return
      this.#subscribe(error)
      if (this.#warns) this.#warn(error)
    })
    return attempt
  }

  #warn(error: unknown): void {
    const source = this.#retryableOpen ?? this.#given
    const retries = this.#retryableOpen !== undefined && isRetried(error)
    if (warned.get(source) === retries) return
    warned.set(source, retries)
    const consequence = retries ? 'Calls fail for now, and each one tries to open it again' : 'All calls will fail'
    const reason = Error.isError(error) ? error.message : String(error)
    process.emitWarning(`Caskade cannot open its database: ${reason}. ${consequence}.`, { code: 'CASKADE_OPEN_FAILED' })
  }
}
