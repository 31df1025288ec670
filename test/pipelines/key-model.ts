/** What a write leaves in a key. `undefined` is an absent key. */
export type Stored = { readonly value: string; readonly expires: boolean } | undefined

/**
 * The states that a key with a single client may be in (docs/reference/guarantees.md). There is exactly one, until a
 * write ends as uncertain: that write may take effect at any later time.
 */
export class KeyModel {
  readonly key: string
  readonly #isStrong: boolean
  #current: Stored[] = [undefined]
  readonly #uncertain = new Set<Stored>()

  constructor(key: string, isStrong: boolean) {
    this.key = key
    this.#isStrong = isStrong
  }

  get possible(): Stored[] {
    return [...new Set([...this.#current, ...this.#uncertain])]
  }

  /** Returns whether a possible state matches what a command has read. */
  read(matches: (stored: Stored) => boolean): boolean {
    const found = this.possible.filter(matches)
    // Reads of a multi-master key may alternate while only some replicas have an uncertain write.
    if (this.#isStrong && found.length > 0) {
      this.#current = found
      // A value is written only once, whereas the key may have several uncertain deletions.
      if (found.length === 1 && found[0] !== undefined) this.#uncertain.delete(found[0])
    }
    return found.length > 0
  }

  acknowledged(stored: Stored): void {
    this.#current = [stored]
  }

  uncertain(stored: Stored): void {
    this.#uncertain.add(stored)
  }
}
