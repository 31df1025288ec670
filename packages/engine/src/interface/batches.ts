/**
 * Maximum number of rolled-back atomic batches to remember. Beyond it, `Batches.isValid` returns `false` for all
 * earlier batches.
 */
const rolledBackMax = 4096

/**
 * Numbers the atomic batches of a store, or the commands of a partition leader, so that caches can detect rollbacks.
 *
 * After a rollback, the batch's record versions are reused for different data, so a version alone cannot validate a
 * cache entry. A cache therefore stores the batch number (`current`) with each version, and trusts the version only
 * while `isValid` holds for that number.
 */
export class Batches {
  current = 1
  #firstValid = 1
  #lastRolledBack = 0
  readonly #rolledBack = new Set<number>()

  /** Starts a new batch. Do not call it for a nested batch. */
  begin(): void {
    this.current++
  }

  /**
   * Records that some or all writes of the current batch were rolled back. The batch's later writes get a new number.
   */
  rollBack(): void {
    this.#lastRolledBack = this.current++
    if (this.#rolledBack.add(this.#lastRolledBack).size > rolledBackMax) this.invalidateAll()
  }

  /**
   * Makes `isValid` return `false` for every batch so far. Call it when a record may have changed while keeping its
   * version, because caches can then no longer trust versions.
   */
  invalidateAll(): void {
    this.#firstValid = ++this.current
    this.#rolledBack.clear()
  }

  isValid(batch: number): boolean {
    return batch >= this.#firstValid && (batch > this.#lastRolledBack || !this.#rolledBack.has(batch))
  }
}
