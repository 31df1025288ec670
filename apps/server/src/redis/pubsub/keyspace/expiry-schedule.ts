/** Width of a time bucket: keys that expire within the same interval form one group. */
export const groupMs = 100
/** Estimated memory overhead of a scheduled key, excluding the key itself. */
const keyBytes = 200

const groupOf = (time: number) => Math.ceil(time / groupMs)

/**
 * The expiry times of keys, grouped into time buckets, in bounded memory. When full, the schedule keeps the keys that
 * expire first.
 */
export class ExpirySchedule {
  /** Time up to which the schedule is complete. Keys that expire later may have been dropped. */
  completeUntil = Number.POSITIVE_INFINITY
  readonly #bytesMax: number
  readonly #times = new Map<string, number>()
  readonly #groups = new Map<number, Set<string>>()
  /**
   * Keys are grouped by expiry time into consecutively numbered intervals. No interval before this one holds any keys.
   */
  #firstGroup = Number.POSITIVE_INFINITY
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get(key: string): number | undefined {
    return this.#times.get(key)
  }

  keys(): Iterable<string> {
    return this.#times.keys()
  }

  /** Sets a key's expiry time. A `time` of 0 means no expiry, and removes the key. */
  set(key: string, time: number): void {
    this.delete(key)
    if (time === 0 || time > this.completeUntil) return
    const group = groupOf(time)
    this.#times.set(key, time)
    this.#groups.set(group, (this.#groups.get(group) ?? new Set<string>()).add(key))
    this.#firstGroup = Math.min(this.#firstGroup, group)
    this.#bytes += key.length + keyBytes
    if (this.#bytes > this.#bytesMax) this.#dropLatest()
  }

  delete(key: string): void {
    const time = this.#times.get(key)
    if (time === undefined) return
    const keys = this.#groups.get(groupOf(time))!
    keys.delete(key)
    if (keys.size === 0) this.#groups.delete(groupOf(time))
    this.#times.delete(key)
    this.#bytes -= key.length + keyBytes
  }

  #dropLatest(): void {
    for (const group of Float64Array.from(this.#groups.keys()).sort().reverse())
      for (const key of this.#groups.get(group)!) {
        if (this.#bytes <= 0.9 * this.#bytesMax) return
        this.completeUntil = (group - 1) * groupMs
        this.delete(key)
      }
  }

  /**
   * Returns the keys of all time buckets whose interval has ended, earliest bucket first. The keys stay scheduled until
   * they are deleted.
   */
  due(now: number): string[] {
    const last = Math.floor(now / groupMs)
    const count = Math.max(0, last - this.#firstGroup + 1)
    const groups =
      count <= this.#groups.size
        ? Array.from({ length: count }, (_, i) => this.#firstGroup + i).filter((group) => this.#groups.has(group))
        : [...this.#groups.keys()].filter((group) => group <= last).sort((a, b) => a - b)
    this.#firstGroup = groups[0] ?? last + 1
    return groups.flatMap((group) => [...this.#groups.get(group)!])
  }
}
