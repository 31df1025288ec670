import type { JournalStorage } from './journal-storage.js'

/** How far ahead the logged upper bound on entry times is set: 10 seconds, in hybrid time units. */
export const reservedAhead = 10_000 * 4096

/**
 * Logs an upper bound on entry times (a reservation) before any entry with such a time counts as stored. After a power
 * loss, replicas continue above that bound, so no new entry gets the time of a lost entry, even if the clocks were set
 * back.
 *
 * Times are reserved far ahead, and the reservation is renewed when half of it is left, so entries rarely wait for an
 * fsync.
 */
export class ReservedTimes {
  readonly #storage: JournalStorage
  /** The fsynced upper bound on entry times, as a hybrid time. */
  #end = 0
  #next = 0
  /** LSN of the log record with the newest upper bound on entry times, which is `#next`. */
  #lsn = 0

  constructor(storage: JournalStorage) {
    this.#storage = storage
  }

  get isWaiting(): boolean {
    return this.#storage.syncedLsn < this.#lsn
  }

  /**
   * Raises the logged upper bound on entry times if needed. Returns the LSN that must be fsynced before an entry with
   * this time counts as stored, or 0.
   */
  reserve(time: number): number {
    if (!this.isWaiting) this.#end = this.#next
    if (time > this.#next || (time > this.#next - reservedAhead / 2 && !this.isWaiting)) {
      this.#storage.reserve(time + reservedAhead)
      this.#next = time + reservedAhead
      this.#lsn = this.#storage.lsn
    }
    return time > this.#end ? this.#lsn : 0
  }
}
