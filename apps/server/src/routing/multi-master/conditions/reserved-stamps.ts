import type { Stamp } from '@caskade/cluster/internal'
import type { Reservation } from './conditional-write-format.js'

/**
 * How far a ceiling lies ahead of the clock. After a failover, timestamps lead the clock by up to this much, which must
 * be less than the offset that hybrid clocks accept (`clockSkewMaxMs`).
 */
const aheadMs = 3000
/** A reservation is renewed in the background once its ceiling is less than this far ahead of the clock. */
const renewalMs = 500
/** The least that a reservation adds to the ceiling. It matters while the ceiling is far ahead of the clock. */
const growthMs = 10

export const noReservation: Reservation = { term: 0, step: 0, ceilingMs: 0 }

const ticksOf = (ms: number, logical = 0): bigint => (BigInt(ms) << 16n) + BigInt(logical)
const msOf = (ticks: bigint): number => Number(ticks >> 16n)

/** Returns the reservation that replaces `stored` when a leader asks for `wanted`. */
export function granted(stored: Reservation, wanted: Reservation): Reservation {
  return {
    term: wanted.term,
    step: Math.max(wanted.step, stored.term === wanted.term ? stored.step : stored.step + 1),
    ceilingMs: Math.max(wanted.ceilingMs, stored.ceilingMs + growthMs),
  }
}

/**
 * Issues the timestamps of one leadership's conditional writes in one partition (docs/internals/cluster/conditions.md#timestamps).
 * A write's timestamp exceeds that of every earlier conditional write to its key, even of one that its read has missed.
 */
export class ReservedStamps {
  /** The term in which the leadership began. */
  readonly term: number
  /** The latest committed reservation, or `undefined` before the first. */
  #reservation: Reservation | undefined
  /** The latest timestamp up to the ceiling that this or an earlier leader may have issued. */
  #latest = 0n
  #stepMin = 0

  constructor(term: number) {
    this.term = term
  }

  /** Whether a write may begin. If not, `wanted` must first be committed. */
  isReady(clockMs: number): boolean {
    if (this.#reservation === undefined) return false
    const { step, ceilingMs } = this.#reservation
    return step >= this.#stepMin && ceilingMs >= clockMs && ceilingMs > msOf(this.#latest)
  }

  needsRenewal(clockMs: number): boolean {
    return !this.isReady(clockMs + renewalMs)
  }

  wanted(clockMs: number): Reservation {
    return { term: this.term, step: this.#stepMin, ceilingMs: clockMs + aheadMs }
  }

  /** Adopts the committed `reservation`, which has replaced `previous`. */
  onReserved(previous: Reservation, reservation: Reservation): void {
    if (this.#reservation === undefined) this.#latest = ticksOf(previous.ceilingMs + 1)
    this.#reservation = reservation
  }

  /**
   * Takes the partition's next timestamp, which follows `clockMs` as far as the ceiling allows. `isReady` must be true.
   * Call it before the read, so that a plain write which begins after the read is later even if this node stalls.
   */
  next(clockMs: number): bigint {
    this.#latest = later(this.#latest + 1n, ticksOf(Math.min(clockMs, this.#reservation!.ceilingMs)))
    return this.#latest
  }

  /**
   * Returns the timestamp for a write to a record whose latest timestamp is `read`, or `undefined` if the reserved
   * timestamps are used up. The result never precedes `taken`, which comes from `next`, or `floorMs`.
   */
  issue(taken: bigint, read: Stamp | undefined, floorMs: number): Stamp | undefined {
    const { step, ceilingMs } = this.#reservation!
    const next = later(taken, ticksOf(floorMs))
    if (msOf(next) > ceilingMs) return undefined
    const stamp = read === undefined ? next : later(next, ticksOf(read.stampMs, read.stampLogical) + BigInt(step))
    this.#latest = later(this.#latest, msOf(stamp) > ceilingMs ? next : stamp)
    return { stampMs: msOf(stamp), stampLogical: Number(stamp & 0xffffn) }
  }

  /**
   * Records that the write with this timestamp has an unknown outcome. If it lies beyond the timestamps that `issue`
   * counts, only a greater step puts the key's next write above it.
   */
  onUncertain({ stampMs, stampLogical }: Stamp): void {
    if (ticksOf(stampMs, stampLogical) > this.#latest) this.#stepMin = this.#reservation!.step + 1
  }
}

const later = (a: bigint, b: bigint): bigint => (a > b ? a : b)
