import type { StrongStore } from './journal-storage.js'
import { type PassReader, StorePass } from './store-pass.js'

/**
 * The passes over the store of a node. Urgent readers are served first and without a rate limit, in passes of their
 * own, so they never wait for bulk copying or its receivers.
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

  /** Number of records that all passes have visited. */
  get visited(): number {
    return this.bulk.visited + this.#visitedUrgently
  }

  /** Returns the key after which the reader begins. */
  join(reader: PassReader): Uint8Array {
    if (reader.isUrgent?.() !== true) return this.bulk.join(reader)
    // A reader that needs only some keys would have to wait for the whole round of one that needs all.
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

  /** Call it now and then. Readers that have become urgent leave the bulk pass, and keep their progress. */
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

  /** One step of one pass. Urgent passes take turns. */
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
