import { withPlainReads } from '@caskade/engine/internal'
import type { MultiMasterDeps } from './multi-master-deps.js'
import { leafAt, leafOfKeyAt } from './stored-key.js'

/**
 * Loads the local records and hash tree leaves of a batch of keys into the CPU cache, so that their cache misses overlap.
 * It changes no result.
 */
export class RecordPrefetch {
  readonly #deps: MultiMasterDeps
  readonly #tables: Int32Array[] = []
  readonly #leafAts: number[] = []
  #count = 0
  /** Keeps the reads of the leaves from being optimized away. */
  readonly #touched = new Int32Array(1)

  constructor(deps: MultiMasterDeps) {
    this.#deps = deps
  }

  /**
   * Adds the stored key `source[start, end)` of a bucket with `n` replicas. If `n` is 0, its leaf is left out. Returns
   * whether the batch can take another key.
   */
  add(partition: number, n: number, source: Uint8Array, start: number, end: number): boolean {
    const { local, store } = this.#deps
    const leaves = n === 0 ? undefined : local.leavesOf(partition, n)
    if (leaves !== undefined) {
      this.#tables[this.#count] = leaves.hashes
      this.#leafAts[this.#count++] = leafAt(partition, leafOfKeyAt(source, start))
    }
    return store.announce?.(partition, source, start, end) ?? true
  }

  /** Ends the batch. For `arePlain`, see `GetRequest.isPlain`. */
  run(arePlain: boolean): void {
    let touched = 0
    for (let i = 0; i < this.#count; i++) touched ^= this.#tables[i]![this.#leafAts[i]!]!
    this.#touched[0] = touched
    this.#count = 0
    withPlainReads(arePlain, this.#prefetch)
  }

  readonly #prefetch = (): void => this.#deps.store.prefetch?.()
}
