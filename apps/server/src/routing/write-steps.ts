import type { Runtime } from '@caskade/engine/internal'
import type { RequestError } from '../keyspace/request-error.js'

const firstCount = 16
/** Steps grow while they take less than this beyond the quickest, and shrink at twice as much. Leaders must renew their leases. */
const stepMs = 100

/**
 * Divides writes whose cost only the leaders know: a record may have no entry in an index, or thousands. So the first step is
 * short, and each later one follows the time of the one before.
 */
export class WriteSteps {
  readonly #runtime: Runtime
  readonly #countMax: number
  #count = firstCount
  /** About the time of the network and the disks. */
  #quickestMs = Number.POSITIVE_INFINITY

  constructor(runtime: Runtime, countMax = Number.POSITIVE_INFINITY) {
    this.#countMax = countMax
    this.#runtime = runtime
  }

  /** `write`: see `writeOrSplit`. `pause` is called after each step. */
  async run<T>(
    items: readonly T[],
    write: (batch: readonly T[]) => Promise<unknown>,
    pause?: () => Promise<void>,
  ): Promise<void> {
    for (let at = 0; at < items.length; ) {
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

/** Writes all items, in halves if they are too large together. Other partitions may have taken theirs, so a repetition must do no harm. */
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
