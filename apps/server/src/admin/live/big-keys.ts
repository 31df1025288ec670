import { CaskadeError } from '@caskade/engine'
import {
  type DatabaseEnv,
  isListedIn,
  listPage,
  type TaskHandle,
  type TaskRound,
  withoutReadTracking,
} from '@caskade/engine/internal'
import { percentDecode, percentEncode } from '../../keyspace/percent-bytes.js'
import { type KeySample, sampledKeyBytesMax } from '../../routing/traffic.js'
import { highest, rankedKeysMax } from './hot-keys.js'
import type { RankedKey } from './update.js'

/** The time for the samples of a second, on a busy node and on another. */
const busyMs = 0.25
const idleMs = 5
/** The walk passes about so many small records a second. */
const workMax = 8192
const shown = { purpose: 'listed', database: 0 } as const

/** The keys with the longest values: of those that were sampled, and those that a slow walk through the store has met. */
export class BigKeys {
  readonly stop: () => void
  readonly #env: DatabaseEnv
  #found: RankedKey[] = []
  /** Where the walk goes on. */
  #after: Uint8Array | undefined
  #walked = 0
  #isBusy = false
  /** Earlier steps have taken so much longer than they should, for example for one very long value. */
  #owedMs = 0
  readonly #walking: TaskHandle

  constructor(env: DatabaseEnv) {
    this.#env = env
    this.#walking = env.tasks.add({
      name: 'big-keys',
      isWanted: () => !this.#isBusy && env.store.capabilities.ordered,
      run: (round) => this.#walk(round),
    })
    this.stop = this.#walking.stop
  }

  step(samples: readonly KeySample[], isBusy: boolean): RankedKey[] {
    const untilMs = this.#env.runtime.nowMs() + (isBusy ? busyMs : idleMs) - this.#owedMs
    const hasTime = () => this.#env.runtime.nowMs() < untilMs
    try {
      // They may have been changed or deleted.
      if (hasTime()) for (const { key } of this.#found.splice(0)) this.#measure(percentDecode(key))
      for (const { key } of samples) if (hasTime()) this.#measure(key)
    } catch (error) {
      // The page is needed most when the store has failed.
      if (!(error instanceof CaskadeError)) throw error
    }
    this.#owedMs = Math.max(0, this.#env.runtime.nowMs() - untilMs)
    this.#isBusy = isBusy
    this.#walking.wake()
    return [...this.#found]
  }

  #measure(key: Uint8Array): void {
    const { store } = this.#env
    const record = withoutReadTracking(store, () => store.borrow(key, 0, key.length))
    if (record !== undefined) this.#note(key, record.valueEnd - record.valueStart, record.tag)
  }

  async #walk(round: TaskRound): Promise<void> {
    const range = { ...shown, after: this.#after, workMax }
    const { entries, last } = await round.through(listPage(this.#env.store, range))
    for (const { key, value, tag } of entries) this.#note(key, value.length, tag)
    round.done = this.#walked = (this.#after === undefined ? 0 : this.#walked) + entries.length
    this.#after = last
  }

  #note(key: Uint8Array, bytes: number, tag: number): void {
    const smallest = this.#found[rankedKeysMax - 1]?.amount ?? 0
    if (bytes <= smallest || !isListedIn(shown, { key, tag }) || key.length > sampledKeyBytesMax) return
    const sizes = new Map(this.#found.map(({ key, amount }) => [key, amount]))
    this.#found = highest(sizes.set(percentEncode(key), bytes))
  }
}
