import type { Change, Store } from '../interface/store.js'
import { inNextTurn } from '../tools/real-timers.js'
import type { ChangeSource, FeedChanges } from './change-feed.js'

/** Receives the changes of a `ChangeSubscription`. It must not call the store. */
export interface ChangeListener {
  /** `round` is the same for all changes of one `drain`, between which no reader can run. */
  onChange(change: Change, round: number): void
  /** Called once, with `CASKADE_CLOSED` after the last change of a closed store, or with the error of a failed read. */
  onEnd(error: unknown): void
}

/**
 * Hands all future changes of a store to a listener, in order and at the latest in the next event loop turn. It cannot
 * fall behind the writers, because the store keeps each change until the subscription has read it.
 */
export class ChangeSubscription {
  /** Sequence number of the last change that the listener has received. */
  sequence: number
  readonly #source: ChangeSource
  readonly #listener: ChangeListener
  #onStop: (() => void) | undefined
  #round = 0
  #isDue = false

  constructor(source: ChangeSource, since: number, listener: ChangeListener, onStop: () => void) {
    this.#source = source
    this.sequence = since
    this.#listener = listener
    this.#onStop = onStop
    source.watch()
  }

  /** Schedules a `drain`. */
  wake(): void {
    if (this.#isDue) return
    this.#isDue = true
    inNextTurn(() => {
      this.#isDue = false
      this.drain()
    })
  }

  /** Delivers all changes so far. It must not be called inside an atomic batch. */
  drain(): void {
    if (this.#onStop === undefined) return
    const source = this.#source
    const upTo = source.sequence
    const round = ++this.#round
    try {
      for (const change of source.read(this.sequence, upTo, Number.POSITIVE_INFINITY)) {
        this.#listener.onChange(change, round)
        if (this.#onStop === undefined) return
      }
    } catch (error) {
      this.end(error)
      return
    }
    this.sequence = upTo
    source.watch()
  }

  /** Stops, and tells the listener why. */
  end(error: unknown): void {
    if (this.#onStop === undefined) return
    this.stop()
    this.#listener.onEnd(error)
  }

  stop(): void {
    this.#onStop?.()
    this.#onStop = undefined
  }
}

/**
 * Returns the changes of a store from now on, to subscribe to.
 * @throws `CASKADE_CLOSED`, or `TypeError` inside an atomic batch.
 */
export const futureChanges = (store: Store): FeedChanges => store.changes(store.stats().sequence) as FeedChanges
