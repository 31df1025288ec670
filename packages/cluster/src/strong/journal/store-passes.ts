import type { StrongStore } from './journal-storage.js'
import { type PassReader, StorePass } from './store-pass.js'

/**
 * A node's shared store scans (passes) for snapshots and deletions: one rate-limited bulk pass, and any number of
 * urgent passes. Readers for which a quorum may be waiting go into the urgent passes, which run first and unthrottled,
 * so they never wait for bulk copying or its receivers. `StrongNode` calls `work` for at most one step per event loop
 * turn.
 */
export class StorePasses {
  readonly bulk: StorePass
  readonly #store: StrongStore
  #urgent: StorePass[] = []
  #visitedUrgently = 0

  constructor(store: StrongStore, bytesPerSecond: number) {
    this.#store = store
    this.bulk = new StorePass(store, bytesPerSecond)
  }

  /** Number of records that all store scans have visited. */
  get visited(): number {
    return this.bulk.visited + this.#visitedUrgently
  }

  /**
   * Adds a reader to the rate-limited store scan, or to an unthrottled one if it is urgent. Returns the key after which
   * its scan begins.
   */
  join(reader: PassReader): Uint8Array {
    if (reader.isUrgent?.() !== true) return this.bulk.join(reader)
    // Do not put a consumer that needs only some keys into the same scan as one that needs all keys. It would have to
    // wait for a scan of the entire store.
    const isUnlike = (other: PassReader): boolean =>
      (other.retainedKeys === undefined) !== (reader.retainedKeys === undefined)
    let pass = this.#urgent.find((each) => each.findReader(isUnlike) === undefined)
    if (pass === undefined) {
      pass = new StorePass(this.#store, Number.POSITIVE_INFINITY)
      this.#urgent.push(pass)
    }
    return pass.join(reader)
  }

  leave(reader: PassReader): void {
    for (const pass of [this.bulk, ...this.#urgent]) pass.leave(reader)
  }

  /**
   * Moves each snapshot or deletion that a quorum is now waiting for from the rate-limited store scan to an unthrottled
   * one, keeping its progress. Call it periodically.
   */
  promote(): void {
    for (const needsAll of [false, true]) {
      const pass = this.bulk.split(
        (reader) => (reader.retainedKeys === undefined) === needsAll && reader.isUrgent?.() === true,
      )
      if (pass !== undefined) this.#urgent.push(pass)
    }
    this.#urgent = this.#urgent.filter((pass) => pass.findReader(() => true) !== undefined)
  }

  get wakeAtMs(): number {
    let atMs = this.bulk.wakeAtMs
    for (const pass of this.#urgent) atMs = Math.min(atMs, pass.wakeAtMs)
    return atMs
  }

  /**
   * Continues one store scan by at most `limit` records and about `bytesMax` bytes. The unthrottled (urgent) scans have
   * priority, and take turns.
   */
  work(limit: number, bytesMax: number, nowMs: number): void {
    const pass = this.#urgent.find(({ wakeAtMs }) => wakeAtMs <= nowMs)
    if (pass === undefined) {
      this.bulk.work(limit, bytesMax, nowMs)
      return
    }
    this.#urgent = [...this.#urgent.filter((each) => each !== pass), pass]
    const { visited } = pass
    pass.work(limit, bytesMax, nowMs)
    this.#visitedUrgently += pass.visited - visited
  }
}
