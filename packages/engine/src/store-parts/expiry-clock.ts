import type { OpenOptions, StoreClock } from '../interface/store.js'
import type { ClockSteps } from '../tools/clock-steps.js'
import { systemClock } from '../tools/real-timers.js'
import { realRuntime } from '../tools/runtime.js'
import { type ReachedTime, StoreTime } from '../tools/store-time.js'

/** The state of a `StoreTime` that outlasts a process. */
export interface SavedTime extends ReachedTime {
  readonly isHeld: boolean
}

/** Persists the store's time across restarts. */
export interface ClockPersistence {
  /** What an earlier process has persisted. */
  readonly recovered: SavedTime
  /** The time that it persisted, without the time that is known to have passed since. */
  readonly recoveredMs: number
  /** It never throws, because it is called during reads, which must not fail for this reason. */
  persist(saved: SavedTime): void
}

/**
 * The clock by which a store's records expire: its `StoreTime`, except that it stands still instead of going back. Each
 * store owns one, and reports to it the expiry times that it reads and writes.
 *
 * The next process continues from the persisted time. A clock that has jumped ahead may be wrong, so its time is
 * persisted only once something depends on it: after a write, or as far as the expiry times that it has passed.
 */
export class ExpiryClock implements StoreClock {
  latestMs: number
  /** The latest expiry time of which a caller was told that it has passed. */
  expiredMs = 0
  readonly time: StoreTime
  readonly #clock: () => number
  readonly #persistence: ClockPersistence | undefined
  #persistedMs: number
  /** The range of record expiry times that this clock has seen and that are later than `#persistedMs`. */
  #soonestExpiry = Infinity
  #latestExpiry = 0

  constructor(
    { clock = systemClock, time: shared, runtime = realRuntime }: Pick<OpenOptions, 'clock' | 'time' | 'runtime'>,
    persistence?: ClockPersistence,
  ) {
    const time = shared ?? new StoreTime(() => runtime.nowMs())
    this.time = time
    this.#clock = shared === undefined ? () => time.at(clock()) : clock
    this.#persistence = persistence
    this.latestMs = this.#persistedMs = persistence?.recoveredMs ?? 0
    if (persistence === undefined) return
    time.isHeld = persistence.recovered.isHeld
    time.resume(persistence.recovered)
    time.onStep = (timeMs) => this.#persist(timeMs)
  }

  readonly now = (): number => {
    const timeMs = this.#clock()
    if (timeMs > this.latestMs) this.latestMs = timeMs
    return this.latestMs
  }

  get offsetMs(): number {
    return this.time.offsetMs
  }

  get steps(): ClockSteps {
    return this.time.steps
  }

  get behindMs(): number {
    return Math.max(0, this.latestMs - this.#clock())
  }

  /** Reads the clock, without the offset. */
  readClock(): number {
    return this.#clock() - this.offsetMs
  }

  forgetTime(): void {
    this.latestMs = this.#persistedMs = 0
    this.#persist(0)
  }

  hasExpired(expiresAt: number, nowMs?: number): boolean {
    if (expiresAt > this.#persistedMs || nowMs !== undefined) {
      this.observeExpiry(expiresAt)
      if (expiresAt > (nowMs ?? this.now())) return false
      // Persist the time before any caller can observe the expiry, so that a restart cannot revive the record.
      if (expiresAt > this.#persistedMs) this.#persist(Math.min(this.latestMs, this.#latestExpiry))
    }
    if (expiresAt > this.expiredMs) this.expiredMs = expiresAt
    return true
  }

  /** Records the expiry time of a record that is being written or read. */
  observeExpiry(expiresAt: number): void {
    if (expiresAt <= this.#persistedMs) return
    if (expiresAt < this.#soonestExpiry) this.#soonestExpiry = expiresAt
    if (expiresAt > this.#latestExpiry) this.#latestExpiry = expiresAt
  }

  /**
   * Persists the current time if the store has been written. Otherwise it goes only as far as the observed records that
   * have expired, or the `passedMs` that have certainly passed since the last call. Returns whether such a record has.
   */
  persistNow(isWritten: boolean, passedMs = 0): boolean {
    const nowMs = this.now()
    const hasExpiry = nowMs >= this.#soonestExpiry
    const certainMs = Math.max(this.#persistedMs && this.#persistedMs + passedMs, hasExpiry ? this.#latestExpiry : 0)
    const timeMs = isWritten || this.offsetMs > 0 ? nowMs : Math.min(nowMs, certainMs)
    if (timeMs > this.#persistedMs) this.#persist(timeMs)
    return hasExpiry
  }

  #persist(timeMs: number): void {
    this.#persistedMs = Math.max(this.#persistedMs, timeMs)
    // Only the bounds of the expiry times are tracked. If some records have not expired yet, assume that the next one
    // expires as early as possible.
    if (this.#soonestExpiry <= this.#persistedMs)
      this.#soonestExpiry = this.#latestExpiry > this.#persistedMs ? this.#persistedMs + 1 : Infinity
    this.#persistence?.persist(this.saved)
  }

  get saved(): SavedTime {
    const { offsetMs, steps, isHeld } = this.time
    const reached = offsetMs > 0 ? this.time.reached : { timeMs: 0, isExact: false }
    return { timeMs: Math.max(this.#persistedMs, Math.floor(reached.timeMs)), steps, isExact: reached.isExact, isHeld }
  }
}
