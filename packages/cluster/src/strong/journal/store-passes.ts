import type { StrongStore } from './journal-storage.js'
import { type PassReader, StorePass } from './store-pass.js'

/**
 * A node's shared store scans (passes), which serve its snapshots and its deletions of partitions. There is one
 * rate-limited scan (`bulk`), and any number of urgent scans. A snapshot or deletion that a quorum may be waiting for
 * joins an urgent scan. Those run first and unthrottled, so they never wait for bulk copying or its receivers.
 * `StrongNode` calls `work` at most once per event loop turn.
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
   * Adds a snapshot or deletion to the rate-limited store scan, or to an unthrottled scan if a quorum may be waiting
   * for it. Returns the key after which its records begin.
   */
  join(reader: PassReader): Uint8Array {
    if (reader.isUrgent?.() !== true) return this.bulk.join(reader)
    // Do not put a snapshot or deletion that needs only some keys into the same scan as one that needs all keys. The
    // former would then have to wait for a scan of the entire store.
    const isUnlike = (other: PassReader): boolean =>
      (other.retainedKeys === undefined) !== (reader.retainedKeys === undefined)
    let pass = this.#urgent.find((each) => each.findReader(isUnlike) === undefined)
    if (pass === undefined) {
      pass = new StorePass(this.#store, Number.POSITIVE_INFINITY)
      this.#urgent.push(pass)
    }
    return pass.join(reader)
  }

  /** Number of snapshots and deletions that the store scans serve. */
  get readerCount(): number {
    return this.#urgent.reduce((sum, pass) => sum + pass.readerCount, this.bulk.readerCount)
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
