import { percentEncode } from '../../keyspace/percent-bytes.js'
import type { KeySample } from '../../routing/request/traffic.js'
import type { RankedKey } from './update.js'

export const rankedKeysMax = 8
const windowSeconds = 5
/** Minimum number of samples for a hot key. With fewer, the key may have been sampled by chance. */
const samplesMin = 4

export const topKeys = (keys: Iterable<[key: string, amount: number]>): RankedKey[] =>
  Array.from(keys, ([key, amount]) => ({ key, amount }))
    .sort((a, b) => b.amount - a.amount)
    .slice(0, rankedKeysMax)

/** Estimates the most frequently accessed keys from samples, in windows of `windowSeconds`. */
export class HotKeys {
  /**
   * Estimated operation count per sampled key. `Traffic` takes at most a few hundred samples per second, so the map
   * needs no size limit.
   */
  readonly #operations = new Map<string, number>()
  #seconds = 0
  #weightMax = 1
  /** The hot keys of the last complete window. */
  #lastWindow: RankedKey[] = []

  /** Adds samples that were collected over `seconds`, and returns the hot keys with their operations per second. */
  add(samples: readonly KeySample[], seconds: number): RankedKey[] {
    this.#seconds += seconds
    for (const { key, weight } of samples) {
      const text = key.toString('latin1')
      this.#operations.set(text, (this.#operations.get(text) ?? 0) + weight)
      this.#weightMax = Math.max(this.#weightMax, weight)
    }
    const isComplete = this.#seconds >= windowSeconds
    if (!isComplete && this.#lastWindow.length > 0) return this.#lastWindow
    const hot = topKeys(
      [...this.#operations]
        .filter(([, operations]) => operations >= samplesMin * this.#weightMax)
        .map(([key, operations]) => [percentEncode(Buffer.from(key, 'latin1')), operations / this.#seconds]),
    )
    if (isComplete) {
      this.#lastWindow = hot
      this.#operations.clear()
      this.#seconds = 0
      this.#weightMax = 1
    }
    return hot
  }
}
