import { closedError } from '../errors/closed-error.js'
import type { Change, Changes, ChangesOptions } from '../interface/store.js'
import { nextTurn } from '../tools/real-timers.js'
import { type ChangeListener, ChangeSubscription } from './change-subscription.js'

/** The store or log from which a `ChangeFeed` reads. */
export interface ChangeSource {
  /** Sequence number of the newest write. */
  readonly sequence: number
  /** Yields up to `limit` changes in order, with sequence numbers above `since` and up to `upTo`. */
  read(since: number, upTo: number, limit: number): Iterable<Change>
  /** Requests a call to the feed's `wake` after the next write. */
  watch(): void
}

/** What `Store.changes` returns. */
export interface FeedChanges extends Changes {
  subscribe(listener: ChangeListener): ChangeSubscription
}

/** Number of changes that an asynchronous iteration delivers before yielding to the event loop. */
const changesPerTurn = 256

/**
 * Implements the iterators that `Store.changes` returns, for `LogChanges` and the memory backend. A live asynchronous
 * iterator waits for new writes, which the owner must signal with `wake`.
 */
export class ChangeFeed {
  readonly #source: ChangeSource
  readonly #subscriptions = new Set<ChangeSubscription>()
  #waiting: (() => void)[] = []
  #closed = false

  constructor(source: ChangeSource) {
    this.#source = source
  }

  changes(since: number, { limit = Infinity, live = false, signal }: ChangesOptions): FeedChanges {
    const upTo = this.#source.sequence
    return {
      [Symbol.iterator]: () => this.#source.read(since, upTo, limit)[Symbol.iterator](),
      [Symbol.asyncIterator]: () => this.#follow(since, live ? Infinity : upTo, limit, signal),
      subscribe: (listener) => this.#subscribe(since, listener),
    }
  }

  #subscribe(since: number, listener: ChangeListener): ChangeSubscription {
    if (this.#closed) throw closedError()
    const onStop = (): void => void this.#subscriptions.delete(subscription)
    const subscription = new ChangeSubscription(this.#source, since, listener, onStop)
    this.#subscriptions.add(subscription)
    return subscription
  }

  /** The sequence number up to which all subscriptions have read. The owner must keep the later changes, or `drain` first. */
  get deliveredSequence(): number {
    return Math.min(...Array.from(this.#subscriptions, ({ sequence }) => sequence))
  }

  drain(): void {
    for (const subscription of this.#subscriptions) subscription.drain()
  }

  async *#follow(
    since: number,
    upTo: number,
    limit: number,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<Change, undefined> {
    let sequence = since
    for (let left = limit; left > 0;) {
      signal?.throwIfAborted()
      if (this.#closed) throw closedError()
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
    if (this.#subscriptions.size > 0) for (const subscription of this.#subscriptions) subscription.wake()
  }

  /** Wakes all waiting readers, which then throw `CASKADE_CLOSED`. */
  close(): void {
    this.#closed = true
    this.drain()
    for (const subscription of this.#subscriptions) subscription.end(closedError())
    this.wake()
  }
}
