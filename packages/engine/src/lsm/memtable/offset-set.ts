/**
 * A set of record offsets, stored as a bitmap with one bit per four segment bytes. Reading the bitmap in order is
 * several times faster than a comparison sort.
 */
export class OffsetSet {
  readonly #bits: Int32Array
  readonly #end: number

  /** Creates an empty set for offsets below `end`. */
  constructor(end: number) {
    this.#end = end
    this.#bits = new Int32Array((end >>> 7) + 1)
  }

  /**
   * Adds a record offset. Values below 128 are left out of the results, because they lie in the log segment's header
   * and so cannot be record offsets.
   */
  add(offset: number): void {
    if (offset >= this.#end) throw new RangeError(`the record at ${offset} lies beyond the end of its segment`)
    this.#bits[offset >>> 7]! |= 1 << (offset >>> 2)
  }

  /**
   * Adds the offset of each key's newest record. `cells` is the hash table of a `MemtableIndex`: an array of hash and
   * offset pairs.
   */
  addNewest(cells: Uint32Array): void {
    for (let i = 1; i < cells.length; i += 2) this.add(cells[i]!)
  }

  ascending(): Uint32Array {
    const bits = this.#bits
    const offsets = new Uint32Array(this.#size())
    let count = 0
    for (let i = 1; i < bits.length; i++)
      for (let word = bits[i]!; word !== 0; word &= word - 1)
        offsets[count++] = (i << 7) | ((31 - Math.clz32(word & -word)) << 2)
    return offsets
  }

  #size(): number {
    const bits = this.#bits
    let size = 0
    for (let i = 1; i < bits.length; i++) for (let word = bits[i]!; word !== 0; word &= word - 1) size++
    return size
  }
}
