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
import { type KeySample, sampledKeyBytesMax } from '../../routing/request/traffic.js'
import type { BucketSizes } from './bucket-sizes.js'
import { rankedKeysMax, topKeys } from './hot-keys.js'
import type { RankedKey } from './update.js'

/**
 * Time that the search for big keys may spend on measuring sampled keys, on a busy and on an idle node. It applies to
 * each call of `BigKeys.step`, which runs about once per second.
 */
const busyBudgetMs = 0.25
const idleBudgetMs = 5
/**
 * Limits how much of the store the search for big keys scans at a time. The limit equals the work of reading about this
 * many small records.
 */
const workMax = 8192
const listingFilter = { purpose: 'listed', database: 0 } as const

/**
 * Tracks the keys with the largest values for the admin page. Candidates come from sampled operations, and from a slow
 * background scan of the strong store and of the multi-master buckets.
 */
export class BigKeys {
  readonly stop: () => void
  readonly #env: DatabaseEnv
  readonly #buckets: BucketSizes | undefined
  #biggest: RankedKey[] = []
  /** The key after which the background store scan resumes, or `undefined` to start from the beginning. */
  #after: Uint8Array | undefined
  #scanned = 0
  #isBusy = false
  /**
   * Time by which earlier measurements of sampled keys exceeded their time budget, for example on one very large value.
   * The next call of `step` gets that much less time.
   */
  #overrunMs = 0
  readonly #scanTask: TaskHandle

  constructor(env: DatabaseEnv, buckets?: BucketSizes) {
    this.#env = env
    this.#buckets = buckets
    this.#scanTask = env.tasks.add({
      name: 'big-keys',
      isWanted: () => !this.#isBusy && env.store.capabilities.ordered,
      run: (round) => this.#scanPage(round),
    })
    this.stop = this.#scanTask.stop
  }

  step(samples: readonly KeySample[], isBusy: boolean): RankedKey[] {
    const untilMs = this.#env.runtime.nowMs() + (isBusy ? busyBudgetMs : idleBudgetMs) - this.#overrunMs
    const hasTime = () => this.#env.runtime.nowMs() < untilMs
    try {
      // Measure the current top keys again, because they may have been changed or deleted.
      if (hasTime()) for (const { key } of this.#biggest.splice(0)) this.#measure(percentDecode(key))
      for (const { key } of samples) if (hasTime()) this.#measure(key)
    } catch (error) {
      // Ignore store errors, because the admin page is needed most when the store has failed.
      if (!(error instanceof CaskadeError)) throw error
    }
    this.#overrunMs = Math.max(0, this.#env.runtime.nowMs() - untilMs)
    this.#isBusy = isBusy
    this.#scanTask.wake()
    return [...this.#biggest]
  }

  #measure(key: Uint8Array): void {
    const bytes = this.#buckets?.of(key)
    if (bytes !== undefined) return void this.#track(key, bytes)
    const { store } = this.#env
    const record = withoutReadTracking(store, () => store.borrow(key, 0, key.length))
    if (record !== undefined && isListedIn(listingFilter, { key, tag: record.tag }))
      this.#track(key, record.valueEnd - record.valueStart)
  }

  async #scanPage(round: TaskRound): Promise<void> {
    const range = { ...listingFilter, after: this.#after, workMax }
    const { entries, last } = await round.through(listPage(this.#env.store, range))
    for (const { key, value } of entries) this.#track(key, value.length)
    round.done = this.#scanned = (this.#after === undefined ? 0 : this.#scanned) + entries.length
    this.#after = last
    if (this.#buckets !== undefined)
      await round.through(this.#buckets.visitNext((key, bytes) => this.#track(key, bytes)))
  }

  #track(key: Uint8Array, bytes: number): void {
    const smallest = this.#biggest[rankedKeysMax - 1]?.amount ?? 0
    if (bytes <= smallest || key.length > sampledKeyBytesMax) return
    const sizes = new Map(this.#biggest.map(({ key, amount }) => [key, amount]))
    this.#biggest = topKeys(sizes.set(percentEncode(key), bytes))
  }
}
