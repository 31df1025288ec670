/** The budgets of the open stores of each `OpenOptions.memoryGroup`. */
const groups = new WeakMap<object, Set<MappingBudget>>()

/**
 * Decides which tables are mapped. Mapped reads are the fastest, but every page that they touch counts as resident
 * memory of the process until the table is dropped. When the budget is used up, further tables are read with pread
 * through the block cache. The last level has most of the data and the fewest reads for each byte, so in a store that
 * does not fit it leaves an eighth of the budget to the levels above it.
 *
 * The stores of a group share one budget. Each is entitled to an equal part, and may also use what the others do not need.
 */
export class MappingBudget {
  /** Called when the tables of another store of the group have changed. */
  onShareChange: (() => void) | undefined
  readonly #bytesMax: number
  readonly #group: Set<MappingBudget>
  readonly #mapped = new Map<number, number>()
  readonly #sizes = { tableBytes: 0, unmappedBytes: 0 }
  #bytes = 0

  constructor(bytesMax: number, group: object = {}) {
    this.#bytesMax = bytesMax
    this.#group = (groups.get(group) ?? new Set()).add(this)
    groups.set(group, this.#group)
  }

  /** Call it when the tables of the store have changed. */
  resize(tableBytes: number, unmappedBytes: number): void {
    Object.assign(this.#sizes, { tableBytes, unmappedBytes })
    for (const other of this.#group) if (other !== this) other.onShareChange?.()
  }

  /** This store's part of a limit of the whole group, of which each store needs as much as it has bytes of the given kind. */
  shareOf(limitBytes: number, need: 'tableBytes' | 'unmappedBytes' = 'tableBytes'): number {
    let share = limitBytes
    for (const other of this.#group)
      if (other !== this) share -= Math.min(other.#sizes[need], limitBytes / this.#group.size)
    return Math.floor(share)
  }

  /** Whether all tables of a store with so many bytes can be mapped. */
  fits(storeBytes: number): boolean {
    return storeBytes <= this.shareOf(this.#bytesMax)
  }

  /** The tables of the group take more than half of the budget. */
  get isHalfUsed(): boolean {
    let bytes = 0
    for (const each of this.#group) bytes += each.#sizes.tableBytes
    return 2 * bytes > this.#bytesMax
  }

  /** The store maps more than its share, because another one has grown. */
  get isExceeded(): boolean {
    return this.#group.size > 1 && !this.fits(this.#bytes)
  }

  has(number: number): boolean {
    return this.#mapped.has(number)
  }

  /** The size of the largest table that `tryReserve` would accept. */
  availableBytes(keepsHeadroom: boolean): number {
    let free = this.#bytesMax
    for (const each of this.#group) free -= each.#bytes
    return Math.min(free, this.shareOf(this.#bytesMax) * (keepsHeadroom ? 0.875 : 1) - this.#bytes)
  }

  /**
   * Returns whether to map a table, and counts it if so. Moving the table to another level changes nothing.
   * `keepsHeadroom`: it must not use the last eighth.
   */
  tryReserve(number: number, fileBytes: number, keepsHeadroom: boolean): boolean {
    if (fileBytes > this.availableBytes(keepsHeadroom)) return false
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

  /** Leaves the group. */
  close(): void {
    this.#group.delete(this)
    this.resize(0, 0)
  }
}
