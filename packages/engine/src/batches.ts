/** After so many batches that were taken back, no earlier batch counts any more. */
const undoneMax = 4096

/**
 * Numbers the atomic batches of a store, or the commands of a leader. The versions of a batch that is taken back are given again,
 * to other bytes. So a cache notes `current` beside each version, and trusts the version only while that batch `stands`.
 */
export class Batches {
  current = 1
  #first = 1
  #lastUndone = 0
  readonly #undone = new Set<number>()

  /** Not for a batch within another one. */
  begin(): void {
    this.current++
  }

  /** Some or all writes of the current batch are taken back. What it does from now on has a new number. */
  takeBack(): void {
    this.#lastUndone = this.current++
    if (this.#undone.add(this.#lastUndone).size > undoneMax) this.forgetAll()
  }

  /** Any record may have been replaced by another one with the same version. */
  forgetAll(): void {
    this.#first = ++this.current
    this.#undone.clear()
  }

  stands(batch: number): boolean {
    return batch >= this.#first && (batch > this.#lastUndone || !this.#undone.has(batch))
  }
}
