const none = new Float64Array(0)

/**
 * A queue of log offsets in a typed array. A busy node has over a million offsets. Ordinary arrays would be reallocated
 * at each checkpoint, and the garbage collector would pause for 20 ms to copy them.
 */
export class OffsetList {
  /** Number of log offsets in the list. Callers may reduce it to truncate the list. */
  length = 0
  #offsets = none

  at(index: number): number | undefined {
    return index >= 0 && index < this.length ? this.#offsets[index] : undefined
  }

  /** Returns a copy of the offsets from index `start` up to `end`. */
  slice(start: number, end: number): Float64Array {
    return this.#offsets.slice(start, end)
  }

  set(index: number, offset: number): void {
    this.#offsets[index] = offset
  }

  push(offset: number): void {
    if (this.length === this.#offsets.length) this.#resize()
    this.#offsets[this.length++] = offset
  }

  dropFirst(count: number): void {
    if (count <= 0) return
    this.#offsets.copyWithin(0, count, this.length)
    this.length = Math.max(0, this.length - count)
    if (8 * this.length < this.#offsets.length) this.#resize()
  }

  #resize(): void {
    const offsets = new Float64Array(this.length + (this.length >> 1) + 8)
    offsets.set(this.#offsets.subarray(0, this.length))
    this.#offsets = offsets
  }
}
