import { TooOldError } from '../errors/errors.js'
import type { Change } from '../interface/store.js'

/**
 * Buffers a memory store's newest changes for `changes`. It trims them to `bytesMax` bytes of keys and values whenever
 * they exceed twice that.
 */
export class RetainedChanges {
  readonly #bytesMax: number
  readonly #beforeTrim: () => void
  #changes: Change[] = []
  #bytes = 0
  /** All changes after this sequence number are retained. */
  #oldest = 0

  constructor(bytesMax: number, beforeTrim: () => void) {
    this.#beforeTrim = beforeTrim
    this.#bytesMax = bytesMax
  }

  add(change: Change): void {
    this.#changes.push(change)
    this.#bytes += bytesOf(change)
    if (change.batchEnd) this.#trim()
  }

  /** Drops all changes. `sequence` is the newest sequence of the store. */
  discardUpTo(sequence: number): void {
    this.#changes = []
    this.#bytes = 0
    this.#oldest = sequence
  }

  /** Marks the newest change as the last of its batch. */
  endBatch(): void {
    const last = this.#changes.pop()
    if (last !== undefined) this.#changes.push({ ...last, batchEnd: true })
    this.#trim()
  }

  /** Drops the changes after `sequence`: their batch was rolled back. */
  rollBack(sequence: number): void {
    while ((this.#changes.at(-1)?.sequence ?? 0) > sequence) this.#bytes -= bytesOf(this.#changes.pop()!)
  }

  *read(since: number, upTo: number, limit: number): Generator<Change, undefined> {
    let sequence = since
    for (let left = limit; left > 0 && sequence < upTo; left--) {
      this.check(sequence)
      const change = this.#changes[sequence - this.#oldest]!
      sequence = change.sequence
      yield change
    }
  }

  /** Throws if some changes after `since` are no longer kept. */
  check(since: number): void {
    if (since < this.#oldest) throw new TooOldError(since, this.#oldest)
  }

  #trim(): void {
    // Trim only at twice the limit, because trimming copies all remaining changes.
    if (this.#bytes <= 2 * this.#bytesMax) return
    this.#beforeTrim()
    let first = 0
    while (this.#bytes > this.#bytesMax) this.#bytes -= bytesOf(this.#changes[first++]!)
    this.#changes = this.#changes.slice(first)
    this.#oldest += first
  }
}

const bytesOf = (change: Change) =>
  change.type === 'put' ? change.key.length + change.value.length : change.type === 'delete' ? change.key.length : 1
