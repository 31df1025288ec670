import { collectableAtMs } from '../record/collectable.js'
import { leafCount, leafOfKey } from '../replication/stored-key.js'

const never = Number.POSITIVE_INFINITY

/**
 * For each leaf of a partition, a lower bound of the time at which one of its records becomes collectable. Writes only lower the
 * bounds. The scan of a leaf makes its bound exact again.
 */
export class CollectableTimes {
  /** Allocated with the first record that is deleted or expires. */
  #byLeaf: Float64Array | undefined

  add(key: Uint8Array, record: Uint8Array): void {
    const atMs = collectableAtMs(record)
    if (atMs === never) return
    this.#byLeaf ??= new Float64Array(leafCount).fill(never)
    const leaf = leafOfKey(key)
    if (atMs < this.#byLeaf[leaf]!) this.#byLeaf[leaf] = atMs
  }

  /** The leaves that may have collectable records, ascending. The caller must `add` the records that it leaves in them. */
  takeDue(repairedMs: number): number[] {
    const due: number[] = []
    this.#byLeaf?.forEach((atMs, leaf, all) => {
      if (atMs > repairedMs) return
      due.push(leaf)
      all[leaf] = never
    })
    return due
  }

  /** Makes all leaves due. */
  markAllDue(): this {
    this.#byLeaf = new Float64Array(leafCount)
    return this
  }
}
