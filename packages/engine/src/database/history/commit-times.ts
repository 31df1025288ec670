import { hybridTimeOf, versionMin } from '../../bytes/hybrid-time.js'

/** Times are reserved so far beyond the clock: 3 seconds, as a hybrid time. After a power cut they go on from there. */
const reservationLead = 3000 * 4096

/** The hybrid times of a store alone. They rise from commit to commit, also across crashes and with a clock that is put back. */
export class CommitTimes {
  /** Of the latest commit, or up to which readers were told that they have everything. */
  latest: number
  /** Noted in the manifest. */
  reserved: number
  readonly #clock: () => number

  constructor(reserved: number, clock: () => number) {
    this.latest = this.reserved = Math.max(reserved, versionMin)
    this.#clock = clock
  }

  /** `nowMs`: what the clock has just told. */
  next(nowMs: number): number {
    this.latest = Math.max(this.latest + 1, hybridTimeOf(nowMs))
    return this.latest
  }

  /** No later commit has this time or a lower one. */
  close(): number {
    this.latest = Math.max(this.latest, hybridTimeOf(this.#clock()) - 1)
    return this.latest
  }

  /** What should be reserved now; 0: nothing. It is not counted from `latest`, or each crash would add to the lead. */
  reservationDue(nowMs: number): number {
    const now = hybridTimeOf(nowMs)
    if (this.latest <= this.reserved && now + reservationLead / 2 <= this.reserved) return 0
    return Math.max(now + reservationLead, this.latest + reservationLead / 100)
  }
}
