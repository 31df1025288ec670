import { CaskadeError } from '../errors.js'
import { nextTurn } from '../real-timers.js'
import type { Change, Changes, ChangesOptions } from '../store.js'

/** The store or log from which a `ChangeFeed` reads. */
export interface ChangeSource {
  /** Sequence number of the newest write. */
  readonly sequence: number
  /** Yields up to `limit` changes in order, with sequence numbers above `since` and up to `upTo`. */
  read(since: number, upTo: number, limit: number): Iterable<Change>
  /** Requests a call to the feed's `wake` after the next write. */
  watch(): void
}

/** Number of changes that an asynchronous iteration delivers before yielding to the event loop. */
const changesPerTurn = 256

/**
 * Implements the iterators that `Store.changes` returns, for `LogChanges` and the memory backend. A live asynchronous
 * iterator waits for new writes, which the owner must signal with `wake`.
 */
export class ChangeFeed {
  readonly #source: ChangeSource
  #waiting: (() => void)[] = []
  #closed = false

  constructor(source: ChangeSource) {
    this.#source = source
  }

  changes(since: number, { limit = Infinity, live = false, signal }: ChangesOptions): Changes {
    const upTo = this.#source.sequence
    return {
      [Symbol.iterator]: () => this.#source.read(since, upTo, limit)[Symbol.iterator](),
      [Symbol.asyncIterator]: () => this.#follow(since, live ? Infinity : upTo, limit, signal),
    }
  }

  async *#follow(
    since: number,
    upTo: number,
    limit: number,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Change, undefined> {
    let sequence = since
    for (let left = limit; left > 0; ) {
      signal?.throwIfAborted()
      if (this.#closed) throw new CaskadeError('CASKADE_CLOSED', 'this store is closed: open it again')
      const newest = this.#source.sequence
      for (const change of this.#source.read(sequence, Math.min(upTo, newest), Math.min(left, changesPerTurn))) {
        sequence = change.sequence
        left--
        yield change
        signal?.throwIfAborted()
      }
      if (sequence >= upTo) return
      if (sequence < this.#source.sequence) await nextTurn()
      else if (upTo === Infinity) await this.#nextWrite(signal)
      else return
    }
  }

  #nextWrite(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        signal?.removeEventListener('abort', onAbort)
        resolve()
      }
      const onAbort = () => {
        this.#waiting = this.#waiting.filter((each) => each !== wake)
        wake()
      }
      signal?.addEventListener('abort', onAbort)
      this.#waiting.push(wake)
      this.#source.watch()
    })
  }

  wake(): void {
    for (const wake of this.#waiting.splice(0)) wake()
  }

  /** Wakes all waiting readers, which then throw `CASKADE_CLOSED`. */
  close(): void {
    this.#closed = true
    this.wake()
  }
}
