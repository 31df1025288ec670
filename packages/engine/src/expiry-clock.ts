import type { StoreClock } from './store.js'

/** Keeps a time for the next process. */
export interface ClockPersistence {
  /** The latest that an earlier process has kept; 0: none. */
  readonly recoveredMs: number
  /** Never throws: a read must not fail for it. */
  persist(timeMs: number): void
}

/**
 * The time by which the records of a store expire. If the clock is set back, the time stands still until the clock has
 * reached it again.
 *
 * The next process begins at the time that is kept here. That is no later than the latest expiry that this process has
 * met, because a later time would hide no more of those records. So a store keeps nothing before a record expires, and a
 * clock that was years ahead holds the time back only as far as records reach.
 */
export class ExpiryClock implements StoreClock {
  latestMs: number
  readonly #clock: () => number
  readonly #persistence: ClockPersistence | undefined
  #persistedMs: number
  /** Of the records that were met, and expire after the time that is kept. */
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

  /** By how much the clock is behind. */
  get behindMs(): number {
    return Math.max(0, this.latestMs - this.#clock())
  }

  forgetTime(): void {
    this.latestMs = this.#persistedMs
  }

  hasExpired(expiresAt: number, nowMs?: number): boolean {
    if (expiresAt <= this.#persistedMs && nowMs === undefined) return true
    this.observeExpiry(expiresAt)
    if (expiresAt > (nowMs ?? this.now())) return false
    // Before anybody learns of it.
    if (expiresAt > this.#persistedMs) this.#persist()
    return true
  }

  /** A record with this expiry is written or read. */
  observeExpiry(expiresAt: number): void {
    if (expiresAt <= this.#persistedMs) return
    if (expiresAt < this.#soonestExpiry) this.#soonestExpiry = expiresAt
    if (expiresAt > this.#latestExpiry) this.#latestExpiry = expiresAt
  }

  /** Keeps the present time, also for records that nobody has read since they expired. */
  persistNow(): void {
    if (this.#soonestExpiry < Infinity && this.now() >= this.#soonestExpiry) this.#persist()
  }

  #persist(): void {
    this.#persistedMs = Math.min(this.latestMs, this.#latestExpiry)
    // Which of the others expires next is not known.
    this.#soonestExpiry = this.#latestExpiry > this.#persistedMs ? this.#persistedMs + 1 : Infinity
    this.#persistence?.persist(this.#persistedMs)
  }

  get persistedMs(): number {
    return this.#persistedMs
  }
}
