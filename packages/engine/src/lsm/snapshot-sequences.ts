/**
 * The sequences at which open snapshots, scans and pending reads see the store. Flushes and compactions keep the
 * records that are visible at these sequences. Adding the newest sequence costs O(1), and removing a sequence O(n).
 */
export class SnapshotSequences {
  /** The registered sequence numbers in ascending order, with one entry per open snapshot, scan or pending read. */
  readonly #all: number[] = []
  #distinct: readonly number[] | undefined = []

  /**
   * Registers a reader at `sequence`, which must be the store's newest sequence or already registered. Returns an
   * idempotent function that unregisters the reader.
   */
  add(sequence: number): () => void {
    this.#all.splice(this.#all.findLastIndex((other) => other <= sequence) + 1, 0, sequence)
    this.#distinct = undefined
    let added = true
    return () => {
      if (!added) return
      added = false
      this.#all.splice(this.#all.lastIndexOf(sequence), 1)
      this.#distinct = undefined
    }
  }

  /** The distinct sequences in ascending order. The array is immutable: later changes create a new array. */
  get distinct(): readonly number[] {
    this.#distinct ??= this.#all.filter((sequence, i, all) => sequence !== all[i - 1])
    return this.#distinct
  }

  /** The smallest registered sequence, or `Infinity` if there is none. */
  get oldest(): number {
    return this.#all[0] ?? Infinity
  }
}
