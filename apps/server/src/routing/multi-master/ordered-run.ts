import type { Deadline } from '../request/request-timeouts.js'

/** A request to multi-master keys that can wait for another, so that a connection's commands on a key run in order. */
export abstract class OrderedRun {
  readonly deadlineMs: number
  /** The request that waits for this one. */
  next: OrderedRun | undefined
  #hasEnded = false

  /** `key` is the request's first key. */
  constructor(key: Uint8Array, deadline: Deadline) {
    this.deadlineMs = deadline.refuses(key) ? deadline.atMs - deadline.timeoutMs : deadline.atMs
  }

  /**
   * Starts this request once the request `earlier` has ended, or immediately if `earlier` is `undefined`. It may share
   * the result of `earlier`, so it must have arrived before that one began.
   */
  startAfter(earlier: OrderedRun | undefined): void {
    if (earlier === undefined || earlier.#hasEnded) this.start()
    else earlier.next = this
  }

  abstract start(): void

  /** Must be called when this request has ended. */
  startNext(): void {
    this.#hasEnded = true
    this.next?.start()
  }
}
