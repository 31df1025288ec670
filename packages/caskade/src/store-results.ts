import { databaseOfKey, type Entry, type EventTurn, type Scan, valueTag } from '@caskade/engine'
import type { EmbeddedResults } from './database.js'

export class StoreResults<T> implements EmbeddedResults<T> {
  readonly #scan: () => Scan
  readonly #limit: number
  readonly #toResult: (entry: Entry) => T
  readonly #turn: EventTurn

  constructor(scan: () => Scan, limit: number, toResult: (entry: Entry) => T, turn: EventTurn) {
    this.#scan = scan
    this.#limit = limit
    this.#toResult = toResult
    this.#turn = turn
  }

  *[Symbol.iterator](): Generator<T, undefined> {
    let left = this.#limit
    for (const entry of this.#scan()) {
      // If the directory is that of a server.
      if (entry.tag === valueTag.hidden || databaseOfKey(entry.key) !== 0) continue
      yield this.#toResult(entry)
      if (--left <= 0) return
    }
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, undefined> {
    for (const result of this) {
      yield result
      const turn = this.#turn.spend(1)
      if (turn !== undefined) await turn
    }
  }

  async toArray(): Promise<T[]> {
    const results: T[] = []
    for (const result of this) {
      results.push(result)
      const turn = this.#turn.spend(1)
      if (turn !== undefined) await turn
    }
    return results
  }
}
