import type { TableExpiry } from '../../manifest/manifest-state.js'

const sampleMax = 1024

/**
 * Finds out when the records of a table expire. The times of up to 1024 records give the half to some per cent,
 * whatever their distribution. Records are chosen by the hash of their key: a pattern in the keys does not matter.
 */
export class ExpirySample {
  #times: number[] = []
  /** A record is part of the sample if its hash has none of these bits. */
  #hashMask = 0
  #count = 0
  #latest = 0

  /** `hash` is `hashKey` of the key. */
  add(expiresAt: number, hash: number): void {
    if (expiresAt === 0) return
    this.#count++
    if (expiresAt > this.#latest) this.#latest = expiresAt
    if ((hash & this.#hashMask) !== 0) return
    this.#times.push(expiresAt)
    if (this.#times.length < sampleMax) return
    // Every second one of the sorted times has the same distribution.
    this.#times = this.#sorted().filter((_, i) => i % 2 === 1)
    this.#hashMask = this.#hashMask * 2 + 1
  }

  #sorted(): number[] {
    return this.#times.sort((a, b) => a - b)
  }

  /** `entries` and `tombstones` are those of the table. */
  summarize({ entries, tombstones }: { entries: number; tombstones: number }): TableExpiry {
    if (this.#count === 0 || this.#count + tombstones < entries / 2) return {}
    const fraction = Math.max(entries / 2 - tombstones, 0) / this.#count
    const times = this.#sorted()
    const halfExpiry = times[Math.max(Math.ceil(fraction * times.length) - 1, 0)]!
    return this.#count + tombstones < entries ? { halfExpiry } : { halfExpiry, latestExpiry: this.#latest }
  }
}
