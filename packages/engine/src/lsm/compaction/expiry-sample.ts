import type { TableExpiry } from '../../manifest/manifest-state.js'

const sampleMax = 1024

/**
 * Estimates when half of a table's records will have expired, and tracks when all will have. A sample of up to 1024
 * expiry times is accurate to a few per cent for any distribution. Records are sampled by key hash, so patterns in the
 * keys cause no bias.
 */
export class ExpirySample {
  #times: number[] = []
  /** A record is sampled if its key hash has none of these bits set. */
  #hashMask = 0
  #count = 0
  #latest = 0

  /**
   * Adds a record's expiry time, where 0 means never. `hash` is `hashKey` of the record's key, and decides whether the
   * record is sampled.
   */
  add(expiresAt: number, hash: number): void {
    if (expiresAt === 0) return
    this.#count++
    if (expiresAt > this.#latest) this.#latest = expiresAt
    if ((hash & this.#hashMask) !== 0) return
    this.#times.push(expiresAt)
    if (this.#times.length < sampleMax) return
    // The sample is full, so halve both its size and the sampling rate. Sorting the expiry times and keeping every
    // second one preserves their distribution.
    this.#times = this.#sorted().filter((_, i) => i % 2 === 1)
    this.#hashMask = this.#hashMask * 2 + 1
  }

  #sorted(): number[] {
    return this.#times.sort((a, b) => a - b)
  }

  /**
   * Returns the table's expiry times, given its total counts of records and tombstones. Tombstones count as already
   * expired.
   */
  summarize({ entries, tombstones }: { entries: number; tombstones: number }): TableExpiry {
    if (this.#count === 0 || this.#count + tombstones < entries / 2) return {}
    const fraction = Math.max(entries / 2 - tombstones, 0) / this.#count
    const times = this.#sorted()
    const halfExpiry = times[Math.max(Math.ceil(fraction * times.length) - 1, 0)]!
    return this.#count + tombstones < entries ? { halfExpiry } : { halfExpiry, latestExpiry: this.#latest }
  }
}
