import type { Runtime } from '@caskade/engine/internal'
import type { RequestError } from '../../keyspace/request-error.js'

const firstCount = 16
/**
 * Target duration of a write batch, after subtracting the duration of the fastest batch so far. The batch size grows
 * while batches take less than this target, and shrinks if they take more than twice as long, so that leaders can still
 * renew their leases.
 */
const stepMs = 100

/**
 * Splits bulk writes into batches of adaptive size, for restores, range jobs and eviction. The cost of a write is known
 * only at the leader, since a record may have no index entries or thousands. So the first batch is small, and each
 * later one is sized by the duration of the previous one.
 */
export class WriteSteps {
  readonly #runtime: Runtime
  readonly #countMax: number
  #count = firstCount
  /**
   * Duration of the fastest write batch so far. It serves as an estimate of the network and disk latency that every
   * batch has, whatever its size.
   */
  #quickestMs = Number.POSITIVE_INFINITY

  constructor(runtime: Runtime, countMax = Number.POSITIVE_INFINITY) {
    this.#countMax = countMax
    this.#runtime = runtime
  }

  /**
   * Writes all items in batches of adaptive size, and calls `pause` after each batch. `write` must be idempotent: see
   * `writeOrSplit`.
   */
  async run<T>(
    items: readonly T[],
    write: (batch: readonly T[]) => Promise<unknown>,
    pause?: () => Promise<void>,
  ): Promise<void> {
    for (let at = 0; at < items.length;) {
      const batch = items.slice(at, at + Math.min(this.#count, this.#countMax))
      const startMs = this.#runtime.nowMs()
      await writeOrSplit(batch, write)
      const elapsedMs = this.#runtime.nowMs() - startMs
      this.#quickestMs = Math.min(this.#quickestMs, elapsedMs)
      const ms = elapsedMs - this.#quickestMs
      if (ms > 2 * stepMs) this.#count = Math.max(firstCount, batch.length >> 1)
      else if (ms < stepMs) this.#count = Math.max(this.#count, 2 * batch.length)
      at += batch.length
      if (pause !== undefined) await pause()
    }
  }
}

/**
 * Writes all items, halving the batch recursively while it is rejected as too large. `write` must be idempotent,
 * because some partitions may already have applied their part of a rejected batch.
 */
export async function writeOrSplit<T>(
  items: readonly T[],
  write: (batch: readonly T[]) => Promise<unknown>,
): Promise<void> {
  try {
    await write(items)
  } catch (error) {
    if ((error as RequestError).code !== 'CASKADE_TOO_LARGE' || items.length < 2) throw error
    await writeOrSplit(items.slice(0, items.length >> 1), write)
    await writeOrSplit(items.slice(items.length >> 1), write)
  }
}
