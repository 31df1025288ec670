import { compareBytes } from '../../bytes/bytes.js'
import { keptCopy } from '../../bytes/copy-bytes.js'
import type { KeyInterval } from '../../scan-range.js'
import { bytesPerSkippedKey, type GarbageSample } from './garbage-policy.js'

/** Maximum number of samples. The oldest are forgotten. */
const samplesMax = 4096

/** Samples the deleted and expired keys that scans skip. */
export class SkippedKeys {
  /** Number of skipped keys since the store was opened. */
  count = 0
  /** Set with each new sample. The reader of the samples resets it. */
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

  /** The samples whose tombstones a compaction can drop. */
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
