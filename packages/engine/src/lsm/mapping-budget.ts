/**
 * Decides which tables are mapped. Mapped reads are the fastest, but every page that they touch counts as resident
 * memory of the process until the table is dropped. When the budget is used up, further tables are read with pread
 * through the block cache. The last level has most of the data and the fewest reads for each byte, so in a store that
 * does not fit it leaves an eighth of the budget to the levels above it.
 */
export class MappingBudget {
  readonly #bytesMax: number
  readonly #mapped = new Map<number, number>()
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Whether all tables of a store with so many bytes can be mapped. */
  fits(storeBytes: number): boolean {
    return storeBytes <= this.#bytesMax
  }

  has(number: number): boolean {
    return this.#mapped.has(number)
  }

  /**
   * Returns whether to map a table, and counts it if so. Moving the table to another level changes nothing.
   * `leavesRoom`: it must not use the last eighth.
   */
  take(number: number, fileBytes: number, leavesRoom: boolean): boolean {
    const bytesMax = leavesRoom ? this.#bytesMax * 0.875 : this.#bytesMax
    if (this.#bytes + fileBytes > bytesMax) return false
    this.#mapped.set(number, fileBytes)
    this.#bytes += fileBytes
    return true
  }

  /**
   * Call it when the tree drops a table. Older versions may still use the mapping, but it no longer counts. Returns a
   * function that undoes this.
   */
  release(number: number): () => void {
    const fileBytes = this.#mapped.get(number)
    if (fileBytes === undefined) return () => {}
    this.#bytes -= fileBytes
    this.#mapped.delete(number)
    return () => {
      this.#mapped.set(number, fileBytes)
      this.#bytes += fileBytes
    }
  }
}
