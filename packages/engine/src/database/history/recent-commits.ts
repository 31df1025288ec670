const capacity = 1 << 16

/**
 * Ring buffer of the timestamps of a store's newest commits. It lets a caught-up reader fetch history records by point
 * lookup, avoiding a scan, which would sort the memtable.
 */
export class RecentCommits {
  readonly #times = new Float64Array(capacity)
  #count = 0
  /** The ring buffer `#times` holds the timestamp of every commit later than this one. */
  #since: number

  constructor(since: number) {
    this.#since = since
  }

  add(time: number): void {
    const at = this.#count++ % capacity
    this.#since = Math.max(this.#since, this.#times[at]!)
    this.#times[at] = time
  }

  /**
   * Notes a commit that is split across several history records, and so cannot be fetched by one point lookup. `from`
   * then returns `undefined` up to this time, which makes readers scan the history instead.
   */
  skip(time: number): void {
    this.#since = time
  }

  /**
   * Returns the commit timestamps from `time` onwards, in order, or `undefined` if the buffer does not hold all of
   * them.
   */
  from(time: number): Iterable<number> | undefined {
    if (time <= this.#since) return undefined
    let [low, high] = [Math.max(0, this.#count - capacity), this.#count]
    while (low < high) {
      const middle = Math.floor((low + high) / 2)
      if (this.#times[middle % capacity]! >= time) high = middle
      else low = middle + 1
    }
    return this.#after(low)
  }

  *#after(first: number): Generator<number, undefined> {
    for (let i = first; i < this.#count; i++) yield this.#times[i % capacity]!
  }
}
