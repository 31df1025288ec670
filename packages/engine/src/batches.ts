/** After so many batches that were taken back, no earlier batch counts any more. */
const rolledBackMax = 4096

/**
 * Numbers the atomic batches of a store, or the commands of a leader. The versions of a batch that is taken back are given again,
 * to other bytes. So a cache notes `current` beside each version, and trusts the version only while that batch `isValid`.
 */
export class Batches {
  current = 1
  #firstValid = 1
  #lastRolledBack = 0
  readonly #rolledBack = new Set<number>()

  /** Not for a batch within another one. */
  begin(): void {
    this.current++
  }

  /** Some or all writes of the current batch are taken back. What it does from now on has a new number. */
  rollBack(): void {
    this.#lastRolledBack = this.current++
    if (this.#rolledBack.add(this.#lastRolledBack).size > rolledBackMax) this.invalidateAll()
  }

  /** Any record may have been replaced by another one with the same version. */
  invalidateAll(): void {
    this.#firstValid = ++this.current
    this.#rolledBack.clear()
  }

  isValid(batch: number): boolean {
    return batch >= this.#firstValid && (batch > this.#lastRolledBack || !this.#rolledBack.has(batch))
  }
}
