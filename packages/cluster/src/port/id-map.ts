/** Ids have 30 bits, so that V8 keeps them as small integers. */
export const idMask = 0x3fff_ffff

const slotCount = 4096

/**
 * A map of requests in flight, whose ids count up and wrap around at `idMask`.
 *
 * A `Map` would make young garbage collections several times as expensive. As entries come and go, it keeps replacing its
 * hash table, and each obsolete table refers to the next. Once one of them is in the old generation, all later ones
 * survive with their entries until a full collection. So the newest ids have slots in a ring, and only entries that the
 * ring has passed move to a `Map`.
 */
export class IdMap<Value> {
  size = 0
  readonly #slots: (Value | undefined)[] = new Array(slotCount).fill(undefined)
  readonly #passed = new Map<number, Value>()
  /** The ring holds `#span` consecutive ids, from `#firstId`. */
  #firstId = 0
  #span = 0

  /** Adds an entry. Its id must be unused. Ids that do not count up are merely slower. */
  add(id: number, value: Value): void {
    this.size++
    if ((id & idMask) !== id) {
      this.#passed.set(id, value)
      return
    }
    while (this.#span > 0 && (this.#offsetOf(id) >= slotCount || this.#slotOf(this.#firstId) === undefined))
      this.#shift()
    if (this.#span === 0) this.#firstId = id
    this.#span = Math.max(this.#span, this.#offsetOf(id) + 1)
    this.#slots[id & (slotCount - 1)] = value
  }

  #shift(): void {
    const id = this.#firstId
    const value = this.#slotOf(id)
    if (value !== undefined) this.#passed.set(id, value)
    this.#slots[id & (slotCount - 1)] = undefined
    this.#firstId = (id + 1) & idMask
    this.#span--
  }

  #offsetOf(id: number): number {
    return (id - this.#firstId) & idMask
  }

  #slotOf(id: number): Value | undefined {
    return this.#slots[id & (slotCount - 1)]
  }

  #inRing(id: number): Value | undefined {
    return (id & idMask) === id && this.#offsetOf(id) < this.#span ? this.#slotOf(id) : undefined
  }

  get(id: number): Value | undefined {
    return this.#inRing(id) ?? this.#passed.get(id)
  }

  delete(id: number): void {
    if (this.#inRing(id) !== undefined) this.#slots[id & (slotCount - 1)] = undefined
    else if (!this.#passed.delete(id)) return
    this.size--
  }

  /** Returns the entries, the oldest first. It skips those that are deleted or added meanwhile. */
  *values(): Generator<Value> {
    if (this.size === 0) return
    const first = this.#firstId
    const span = this.#span
    for (const id of [...this.#passed.keys()]) {
      const value = this.#passed.get(id)
      if (value !== undefined) yield value
    }
    for (let i = 0; i < span; i++) {
      const value = this.get((first + i) & idMask)
      if (value !== undefined) yield value
    }
  }
}
