import { invariant } from '../errors/invariant.js'

/** The mapping budgets of all open stores, grouped by the `OpenOptions.memoryGroup` whose limit they share. */
const groups = new WeakMap<object, Set<MappingBudget>>()

/**
 * Decides which tables of a store are memory-mapped, for `TableOpener` and `VersionSet`. Mapped reads are the fastest,
 * but every page that they touch counts as resident memory until the table is dropped. Once the budget is used up,
 * further tables are read with `pread` through the block cache. If the store does not fit, an eighth of the budget is
 * reserved for the upper levels, because the last level has the most data and the fewest reads per byte.
 *
 * The stores of a memory group share one budget. Each store is entitled to an equal share, and may also use what the
 * others do not need.
 */
export class MappingBudget {
  /** Called when another store in the group changes size, which may change this store's share. */
  onShareChange: (() => void) | undefined
  readonly #bytesMax: number
  readonly #group: Set<MappingBudget>
  readonly #mapped = new Map<number, number>()
  readonly #sizes = { tableBytes: 0, unmappedBytes: 0 }
  #bytes = 0
  #lookupBytes = 0

  constructor(bytesMax: number, group: object = {}) {
    this.#bytesMax = bytesMax
    this.#group = (groups.get(group) ?? new Set()).add(this)
    groups.set(group, this.#group)
  }

  /**
   * Records the store's table sizes and notifies the other stores in the group. Call this whenever the tables change.
   */
  resize(tableBytes: number, unmappedBytes: number): void {
    Object.assign(this.#sizes, { tableBytes, unmappedBytes })
    for (const other of this.#group) if (other !== this) other.onShareChange?.()
  }

  /**
   * Returns how much of `limitBytes` this store may use, when all stores in its group share that limit. Each other
   * store is granted what it needs, up to an equal share of the limit, and this store gets the rest. `need` selects
   * whether a store needs the size of all its tables, or only of its unmapped ones.
   */
  shareOf(limitBytes: number, need: 'tableBytes' | 'unmappedBytes' = 'tableBytes'): number {
    let share = limitBytes
    for (const other of this.#group)
      if (other !== this) share -= Math.min(other.#sizes[need], limitBytes / this.#group.size)
    return Math.floor(share)
  }

  /**
   * Records the size of this store's hash indexes and row cache. Returns what remains of `limitBytes`, or of the mapping
   * budget if that is smaller, after those and the tables of all stores in the group.
   */
  spareBytes(limitBytes: number, lookupBytes: number): number {
    this.#lookupBytes = lookupBytes
    let spare = Math.min(limitBytes, this.#bytesMax)
    for (const each of this.#group) spare -= each.#sizes.tableBytes + each.#lookupBytes
    return spare
  }

  /** Whether a store of `storeBytes` can be mapped entirely. */
  fits(storeBytes: number): boolean {
    return storeBytes <= this.shareOf(this.#bytesMax)
  }

  /** The size of the tables of all stores that share the mapping budget. */
  get groupBytes(): number {
    let bytes = 0
    for (const each of this.#group) bytes += each.#sizes.tableBytes
    return bytes
  }

  get isHalfUsed(): boolean {
    return 2 * this.groupBytes > this.#bytesMax
  }

  /**
   * Whether the store maps more than its share of the budget, because another store that shares the budget has grown.
   */
  get isExceeded(): boolean {
    return this.#group.size > 1 && !this.fits(this.#bytes)
  }

  has(number: number): boolean {
    return this.#mapped.has(number)
  }

  /**
   * Returns the size of the largest table that can still be memory-mapped within the budget. With `keepsHeadroom`, an
   * eighth of this store's share of the budget is left free.
   */
  availableBytes(keepsHeadroom: boolean): number {
    let free = this.#bytesMax
    for (const each of this.#group) free -= each.#bytes
    return Math.min(free, this.shareOf(this.#bytesMax) * (keepsHeadroom ? 0.875 : 1) - this.#bytes)
  }

  /**
   * Reserves part of the memory-mapping budget for a table, and returns false if the table does not fit. With
   * `keepsHeadroom`, the table fits only if an eighth of this store's share of the budget remains free. A reservation
   * stays valid if the table moves to another level.
   */
  tryReserve(number: number, fileBytes: number, keepsHeadroom: boolean): boolean {
    if (fileBytes > this.availableBytes(keepsHeadroom)) return false
    this.#reserve(number, fileBytes)
    return true
  }

  #reserve(number: number, fileBytes: number): void {
    invariant(!this.#mapped.has(number), 'table %s must count only once against the mapping budget', number)
    this.#mapped.set(number, fileBytes)
    this.#bytes += fileBytes
  }

  /**
   * Frees a dropped table's part of the mapping budget, and returns a function that undoes this. Reads of an older
   * `Version` may still use the table's mapping, but it stops counting against the budget.
   */
  release(number: number): () => void {
    const fileBytes = this.#mapped.get(number)
    if (fileBytes === undefined) return () => {}
    this.#bytes -= fileBytes
    this.#mapped.delete(number)
    return () => this.#reserve(number, fileBytes)
  }

  /** Removes this store from the group of stores that share the mapping budget. */
  close(): void {
    this.#group.delete(this)
    this.resize(0, 0)
  }
}
