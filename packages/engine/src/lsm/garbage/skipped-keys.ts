import { compareBytes } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import type { KeyInterval } from '../../keys/scan-range.js'
import { bytesPerSkippedKey, type GarbageSample } from './garbage-policy.js'

/** Maximum number of skipped keys that are kept as samples. The oldest are discarded first. */
const samplesMax = 4096

/**
 * Samples the deleted and expired keys that scans skip, so that `Reclaimer` can compact the ranges that slow scans
 * down.
 */
export class SkippedKeys {
  /** Number of skipped keys since the store was opened. */
  count = 0
  /** Set whenever a sample is added, and reset by `Reclaimer`. */
  hasNewSamples = false
  readonly #log: { readonly sequence: number }
  readonly #keysPerSample: number
  #sampleAt: number
  #samples: (GarbageSample & { readonly sequence: number })[] = []

  constructor(log: { readonly sequence: number }, bytesPerSample: number) {
    this.#log = log
    this.#keysPerSample = Math.ceil(bytesPerSample / bytesPerSkippedKey) | 1
    this.#sampleAt = this.#keysPerSample
  }

  add(source: Uint8Array, length: number): void {
    if (++this.count < this.#sampleAt) return
    this.#sampleAt += this.#keysPerSample
    this.hasNewSamples = true
    const bytes = this.#keysPerSample * bytesPerSkippedKey
    this.#samples.push({ key: keptCopy(source, 0, length), bytes, sequence: this.#log.sequence })
    if (this.#samples.length > samplesMax) this.#samples.shift()
  }

  /**
   * Returns the sampled keys whose tombstones a compaction can drop. A key is left out if a snapshot from before it was
   * sampled is still open.
   */
  droppable(oldestSnapshot: number): GarbageSample[] {
    return this.#samples.filter(({ sequence }) => sequence <= oldestSnapshot)
  }

  /** Removes the samples of a range that has been compacted. */
  removeRange({ lower, upper }: KeyInterval): void {
    this.#samples = this.#samples.filter(
      ({ key }) => (lower && compareBytes(key, lower) < 0) || (upper && compareBytes(key, upper) >= 0),
    )
  }
}
