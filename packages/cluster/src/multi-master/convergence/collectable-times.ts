import { collectableAtMs } from '../record/collectable.js'
import { leafCount, leafOfKey } from '../replication/stored-key.js'

const never = Number.POSITIVE_INFINITY

/**
 * For each hash tree leaf of a partition, a lower bound on the time at which one of its records can be purged. Writes
 * only lower the bounds, and scanning a leaf makes its bound exact again.
 */
export class CollectableTimes {
  /**
   * The earliest possible purge time of each hash tree leaf. Allocated lazily, for the first deleted or expiring
   * record.
   */
  #byLeaf: Float64Array | undefined

  add(key: Uint8Array, record: Uint8Array): void {
    this.addAt(leafOfKey(key), collectableAtMs(record))
  }

  addAt(leaf: number, atMs: number): void {
    if (atMs === never) return
    this.#byLeaf ??= new Float64Array(leafCount).fill(never)
    if (atMs < this.#byLeaf[leaf]!) this.#byLeaf[leaf] = atMs
  }

  /**
   * Returns the hash tree leaves that may hold purgeable records, in ascending order, and resets their purge times. The
   * caller must `add` again each record that it keeps in these leaves.
   */
  takeDue(repairedMs: number): number[] {
    const due: number[] = []
    this.#byLeaf?.forEach((atMs, leaf, all) => {
      if (atMs > repairedMs) return
      due.push(leaf)
      all[leaf] = never
    })
    return due
  }

  /** Marks every hash tree leaf as needing a scan for purgeable records. */
  markAllDue(): this {
    this.#byLeaf = new Float64Array(leafCount)
    return this
  }
}
