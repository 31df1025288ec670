import type { StoreClock } from '../interface/store.js'

/** Persists the store's time across restarts. */
export interface ClockPersistence {
  /** The latest time that an earlier process persisted, or 0 if there is none. */
  readonly recoveredMs: number
  /** Persists a time. It never throws, because it is called during reads, which must not fail for this reason. */
  persist(timeMs: number): void
}

/**
 * The clock by which a store's records expire. If the system clock is set back, this clock stands still until the
 * system clock catches up, so expired records stay expired. Each store owns one, and reports to it the expiry times
 * that it reads and writes.
 *
 * The clock's time is persisted, and the next process starts from it. The persisted time is capped at the latest expiry
 * time that this process has seen, because that is enough to keep those records expired. So nothing is persisted until
 * a record expires. And if the system clock was wrongly years ahead, the next process's clock stands still only until
 * that latest expiry time.
 */
export class ExpiryClock implements StoreClock {
  latestMs: number
  /** The latest expiry time of which a caller was told that it has passed. */
  expiredMs = 0
  readonly #clock: () => number
  readonly #persistence: ClockPersistence | undefined
  #persistedMs: number
  /** The range of record expiry times that this clock has seen and that are later than `#persistedMs`. */
  #soonestExpiry = Infinity
  #latestExpiry = 0

  constructor(clock: () => number, persistence?: ClockPersistence) {
    this.#clock = clock
    this.#persistence = persistence
    this.latestMs = this.#persistedMs = persistence?.recoveredMs ?? 0
  }

  readonly now = (): number => {
    const timeMs = this.#clock()
    if (timeMs > this.latestMs) this.latestMs = timeMs
    return this.latestMs
  }

  get behindMs(): number {
    return Math.max(0, this.latestMs - this.#clock())
  }

  forgetTime(): void {
    this.latestMs = this.#persistedMs
  }

  hasExpired(expiresAt: number, nowMs?: number): boolean {
    if (expiresAt > this.#persistedMs || nowMs !== undefined) {
      this.observeExpiry(expiresAt)
      if (expiresAt > (nowMs ?? this.now())) return false
      // Persist the time before any caller can observe the expiry, so that a restart cannot revive the record.
      if (expiresAt > this.#persistedMs) this.#persist()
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

  /** Persists the current time if an observed record has expired, even if it has not been read since. */
  persistNow(): void {
    if (this.#soonestExpiry < Infinity && this.now() >= this.#soonestExpiry) this.#persist()
  }

  #persist(): void {
    this.#persistedMs = Math.min(this.latestMs, this.#latestExpiry)
    // Only the bounds of the expiry times are tracked. If some records have not expired yet, assume that the next one
    // expires as early as possible.
    this.#soonestExpiry = this.#latestExpiry > this.#persistedMs ? this.#persistedMs + 1 : Infinity
    this.#persistence?.persist(this.#persistedMs)
  }

  get persistedMs(): number {
    return this.#persistedMs
  }
}
