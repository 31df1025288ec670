import { CaskadeError } from '@caskade/engine'
import { inTurns, type Runtime } from '@caskade/engine/internal'
import type { ClusterParts } from '../../routing/cluster-parts.js'
import { localBucketKeys } from '../../routing/multi-master/key-estimate.js'

/** A count visits every partition of every bucket. The pause after it is this many times as long as it took. */
const pauseFactor = 20

/** Keeps a recent estimate of this node's multi-master keys, so that a sample need not wait for one. */
export class BucketKeyCount {
  readonly #runtime: Runtime
  readonly #parts: ClusterParts | undefined
  #keys = 0
  #hasCounted = false
  #counting: Promise<void> | undefined
  #nextAtMs = Number.NEGATIVE_INFINITY

  constructor(runtime: Runtime, parts: ClusterParts | undefined) {
    this.#runtime = runtime
    this.#parts = parts
  }

  /** The latest estimate, or `undefined` if there is no multi-master bucket. */
  get keys(): number | undefined {
    return this.#parts?.localMember.buckets?.multiMaster.length ? this.#keys : undefined
  }

  /** False until the first `refresh` has finished. */
  get isKnown(): boolean {
    return this.#hasCounted
  }

  /** Counts again, unless the last count is too recent. Concurrent calls share one count. */
  async refresh(): Promise<void> {
    if (this.#runtime.nowMs() < this.#nextAtMs) return
    this.#counting ??= this.#count().finally(() => {
      this.#counting = undefined
    })
    await this.#counting
  }

  async #count(): Promise<void> {
    const beganMs = this.#runtime.nowMs()
    try {
      this.#keys = await inTurns(this.#runtime, localBucketKeys(this.#parts))
    } catch (error) {
      // Keep the last estimate, because the admin page is needed most when the store has failed.
      if (!(error instanceof CaskadeError)) throw error
    } finally {
      this.#hasCounted = true
      const nowMs = this.#runtime.nowMs()
      this.#nextAtMs = nowMs + pauseFactor * (nowMs - beganMs)
    }
  }
}
