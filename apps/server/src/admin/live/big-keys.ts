import { CaskadeError, type Store } from '@caskade/engine'
import { isListedIn } from '@caskade/engine/internal'
import { percentDecode, percentEncode } from '../../keyspace/percent-bytes.js'
import { type KeySample, sampledKeyBytesMax } from '../../routing/traffic.js'
import { highest, rankedKeysMax } from './hot-keys.js'
import type { RankedKey } from './update.js'

/** The time for one step, on a busy node and on another. */
const busyMs = 0.25
const idleMs = 5

/** The keys with the longest values: of those that were sampled, and those that a slow walk through the store has met. */
export class BigKeys {
  readonly #store: Store
  #found: RankedKey[] = []
  /** Where the walk goes on. */
  #after: Uint8Array | undefined
  /** Earlier steps have taken so much longer than they should, for example for one very long value. */
  #owedMs = 0

  constructor(store: Store) {
    this.#store = store
  }

  step(samples: readonly KeySample[], isBusy: boolean): RankedKey[] {
    const untilMs = performance.now() + (isBusy ? busyMs : idleMs) - this.#owedMs
    const hasTime = () => performance.now() < untilMs
    try {
      // They may have been changed or deleted.
      if (hasTime()) for (const { key } of this.#found.splice(0)) this.#measure(percentDecode(key))
      for (const { key } of samples) if (hasTime()) this.#measure(key)
      if (!isBusy && hasTime() && this.#store.capabilities.ordered) this.#walk(hasTime)
    } catch (error) {
      // The page is needed most when the store has failed.
      if (!(error instanceof CaskadeError)) throw error
    }
    this.#owedMs = Math.max(0, performance.now() - untilMs)
    return [...this.#found]
  }

  #measure(key: Uint8Array): void {
    const record = this.#store.borrow(key, 0, key.length)
    if (record !== undefined) this.#note(key, record.valueEnd - record.valueStart, record.tag)
  }

  #walk(hasTime: () => boolean): void {
    for (const { key, value, tag } of this.#store.scan({ after: this.#after })) {
      this.#note(key, value.length, tag)
      this.#after = key
      if (!hasTime()) return
    }
    this.#after = undefined
  }

  #note(key: Uint8Array, bytes: number, tag: number): void {
    const smallest = this.#found[rankedKeysMax - 1]?.amount ?? 0
    if (
      bytes <= smallest ||
      !isListedIn({ purpose: 'listed', database: 0 }, { key, tag }) ||
      key.length > sampledKeyBytesMax
    )
      return
    const sizes = new Map(this.#found.map(({ key, amount }) => [key, amount]))
    this.#found = highest(sizes.set(percentEncode(key), bytes))
  }
}
