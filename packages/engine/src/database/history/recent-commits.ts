const capacity = 1 << 16

/**
 * The times of the newest commits of a store. A reader that keeps up finds their records by key, and so causes no scan,
 * which would sort the memtable.
 */
export class RecentCommits {
  readonly #times = new Float64Array(capacity)
  #count = 0
  /** It has all commits after this time. */
  #since: number

  constructor(since: number) {
    this.#since = since
  }

  add(time: number): void {
    const at = this.#count++ % capacity
    this.#since = Math.max(this.#since, this.#times[at]!)
    this.#times[at] = time
  }

  /** For a commit of several records: readers must scan for it. */
  skip(time: number): void {
    this.#since = time
  }

  /** The times from this one on, in order. `undefined`: it does not have all. */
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
