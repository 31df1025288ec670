import type { Partitions } from '../partitions.js'

/** A request to multi-master keys that can wait for another, so that a connection's commands on a key run in order. */
export abstract class OrderedRun {
  protected readonly deadlineMs: number
  #next: OrderedRun | undefined
  #hasEnded = false

  /** `key` is the request's first key. */
  constructor(partitions: Partitions, key: Uint8Array) {
    const isRefused = partitions.isOverdue && partitions.isDown(partitions.of(key, 0, key.length))
    this.deadlineMs = isRefused ? partitions.runtime.nowMs() : partitions.multiMaster.deadlineMs
  }

  /** Starts this request once the request `earlier` has ended, or immediately if `earlier` is `undefined`. */
  startAfter(earlier: OrderedRun | undefined): void {
    if (earlier === undefined || earlier.#hasEnded) this.start()
    else earlier.#next = this
  }

  protected abstract start(): void

  /** Must be called when this request has ended. */
  protected startNext(): void {
    this.#hasEnded = true
    this.#next?.start()
  }
}
