import { hybridTimeOf, versionMin } from '../../bytes/hybrid-time.js'

/**
 * The manifest stores an upper bound on commit timestamps, from which they resume after a power loss. The bound is set
 * this far ahead of the clock: 3 seconds, in hybrid time units.
 */
const reservationLead = 3000 * 4096

/**
 * The hybrid logical clock of a standalone store. Its timestamps increase from commit to commit, even across crashes
 * and when the wall clock is set back. `ManifestCatalog` owns it, and persists an upper bound on its timestamps for
 * crash recovery.
 */
export class CommitTimes {
  /**
   * Timestamp of the latest commit, or the latest time returned by `close` if that is higher. Future commits get higher
   * timestamps.
   */
  latest: number
  /** Upper bound on timestamps that is persisted in the manifest. After a power loss, timestamps resume from it. */
  reserved: number
  readonly #clock: () => number

  constructor(reserved: number, clock: () => number) {
    this.latest = this.reserved = Math.max(reserved, versionMin)
    this.#clock = clock
  }

  /** Assigns the next commit's timestamp. `nowMs` is a fresh reading of the clock. */
  next(nowMs: number): number {
    this.latest = Math.max(this.latest + 1, hybridTimeOf(nowMs))
    return this.latest
  }

  /** Returns a closed timestamp close to the present: every future commit will have a higher timestamp. */
  close(): number {
    this.latest = Math.max(this.latest, hybridTimeOf(this.#clock()) - 1)
    return this.latest
  }

  /**
   * Returns a new upper bound on timestamps to persist for crash recovery, or 0 if the current bound (`reserved`) still
   * suffices. The bound is normally the wall clock plus a fixed margin. It is not the latest timestamp plus that
   * margin, because timestamps resume from the bound, so each crash would push them further ahead of the clock.
   */
  reservationDue(nowMs: number): number {
    const now = hybridTimeOf(nowMs)
    if (this.latest <= this.reserved && now + reservationLead / 2 <= this.reserved) return 0
    return Math.max(now + reservationLead, this.latest + reservationLead / 100)
  }
}
