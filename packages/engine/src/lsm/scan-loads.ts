import type { EvictionSampler } from '../store-parts/eviction-sampler.js'

/**
 * The loads that the table cursors of one asynchronous scan have started. Each cursor loads the block after the one
 * that it enters, and the scan waits for `pending` before it moves a cursor again.
 */
export class ScanLoads {
  readonly backward: boolean
  readonly evictions: EvictionSampler
  /** Resolves once all loads have ended, or is `undefined` if none is running. It never rejects. */
  pending: Promise<void> | undefined

  constructor(backward: boolean, evictions: EvictionSampler) {
    this.backward = backward
    this.evictions = evictions
  }

  /** Adds a load. Its errors are ignored, because the cursor's own read of the block reports them. */
  add(load: Promise<unknown>): void {
    const pending = Promise.allSettled([this.pending, load]).then(() => {
      if (this.pending === pending) this.pending = undefined
    })
    this.pending = pending
  }
}
