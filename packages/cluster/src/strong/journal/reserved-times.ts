import type { JournalStorage } from './journal-storage.js'

/** Times are reserved so far ahead: 10 seconds, as a hybrid time. */
export const reservedAhead = 10_000 * 4096

/**
 * Hybrid times that are reserved on disk before an entry with such a time counts anywhere. After a power cut the owners
 * go on above them, so no new entry gets the time of a lost one, even if the clocks were put back.
 *
 * They are reserved far ahead, and again when half of them are left. So entries seldom wait for a sync.
 */
export class ReservedTimes {
  readonly #storage: JournalStorage
  /** Synced. */
  #end = 0
  #next = 0
  /** `next` is synced when this is. */
  #lsn = 0

  constructor(storage: JournalStorage) {
    this.#storage = storage
  }

  get isWaiting(): boolean {
    return this.#storage.syncedLsn < this.#lsn
  }

  /** Returns what must be synced before an entry with this time counts. */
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
