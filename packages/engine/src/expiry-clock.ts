import type { StoreClock } from './store.js'

/** Keeps a time for the next process. */
export interface TimeKeeper {
  /** The latest that an earlier process has kept; 0: none. */
  readonly foundMs: number
  /** Never throws: a read must not fail for it. */
  keep(timeMs: number): void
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
  readonly #keeper: TimeKeeper | undefined
  #keptMs: number
  /** Of the records that were met, and expire after the time that is kept. */
  #soonestExpiry = Infinity
  #latestExpiry = 0

  constructor(clock: () => number, keeper?: TimeKeeper) {
    this.#clock = clock
    this.#keeper = keeper
    this.latestMs = this.#keptMs = keeper?.foundMs ?? 0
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
    this.latestMs = this.#keptMs
  }

  hasExpired(expiresAt: number, nowMs?: number): boolean {
    if (expiresAt <= this.#keptMs && nowMs === undefined) return true
    this.meet(expiresAt)
    if (expiresAt > (nowMs ?? this.now())) return false
    // Before anybody learns of it.
    if (expiresAt > this.#keptMs) this.#keep()
    return true
  }

  /** A record with this expiry is written or read. */
  meet(expiresAt: number): void {
    if (expiresAt <= this.#keptMs) return
    if (expiresAt < this.#soonestExpiry) this.#soonestExpiry = expiresAt
    if (expiresAt > this.#latestExpiry) this.#latestExpiry = expiresAt
  }

  /** Keeps the present time, also for records that nobody has read since they expired. */
  keepNow(): void {
    if (this.#soonestExpiry < Infinity && this.now() >= this.#soonestExpiry) this.#keep()
  }

  #keep(): void {
    this.#keptMs = Math.min(this.latestMs, this.#latestExpiry)
    // Which of the others expires next is not known.
    this.#soonestExpiry = this.#latestExpiry > this.#keptMs ? this.#keptMs + 1 : Infinity
    this.#keeper?.keep(this.#keptMs)
  }

  get keptMs(): number {
    return this.#keptMs
  }
}
