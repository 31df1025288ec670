const none = new Float64Array(0)

/**
 * Places in the log, added at the end and dropped at the front. A busy node has over a million. As arrays on the heap, they would
 * be allocated again at each checkpoint, and the garbage collector would pause for 20 ms to copy them.
 */
export class PlaceList {
  /** It may be lowered. */
  length = 0
  #places = none

  at(index: number): number | undefined {
    return index >= 0 && index < this.length ? this.#places[index] : undefined
  }

  set(index: number, place: number): void {
    this.#places[index] = place
  }

  push(place: number): void {
    if (this.length === this.#places.length) this.#resize()
    this.#places[this.length++] = place
  }

  dropFirst(count: number): void {
    if (count <= 0) return
    this.#places.copyWithin(0, count, this.length)
    this.length = Math.max(0, this.length - count)
    if (8 * this.length < this.#places.length) this.#resize()
  }

  #resize(): void {
    const places = new Float64Array(this.length + (this.length >> 1) + 8)
    places.set(this.#places.subarray(0, this.length))
    this.#places = places
  }
}
