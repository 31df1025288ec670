import { invariant } from '@caskade/engine/internal'

/** Maximum logical counter of a timestamp: 16 bits. */
export const logicalMax = 0xffff
/** Maximum millisecond part of a timestamp: 48 bits. */
export const stampMsMax = 2 ** 48 - 1

/** Compares two hybrid timestamps. The result is negative if the first is earlier, and 0 if both are equal. */
export const compareStamps = (aMs: number, aLogical: number, bMs: number, bLogical: number): number =>
  aMs - bMs || aLogical - bLogical

/**
 * Hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014), which timestamps a node's multi-master
 * writes. It stays close to the wall clock, but each timestamp is later than all that it has issued or accepted. It
 * never goes back, even if the wall clock does.
 *
 * A timestamp (stamp) is two numbers, `ms` (48 bits) and `logical` (16 bits). Together they exceed a safe integer, and
 * a BigInt would need an allocation per write. Two actors can issue equal timestamps, in which case the actor id breaks
 * the tie.
 */
export class HybridClock {
  /** The latest timestamp that the clock has issued or accepted. */
  ms = 0
  logical = 0
  /** The timestamp issued by the last `tick`. */
  stampMs = 0
  stampLogical = 0
  /**
   * Number of observed timestamps that were rejected as too far in the future. If it is not 0, a node's or client's
   * clock is wrong.
   */
  refused = 0
  /** The highest time passed to `raise`. */
  floorMs = 0
  /** The highest fence of any member, as `FenceClock` knows it. */
  fenceMs = 0
  readonly #maxSkewMs: number

  /** `maxSkewMs` is how far an observed timestamp may be ahead of this node's wall clock. */
  constructor(maxSkewMs: number) {
    this.#maxSkewMs = maxSkewMs
  }

  /**
   * Issues the next timestamp into `stampMs` and `stampLogical`. It is later than the clock and than the given
   * timestamp, which belongs to the write being overwritten.
   *
   * If the given timestamp is too far in the future, the result still exceeds it, but the clock does not advance to it.
   * A wrong clock thus affects only the keys that it wrote, and those can still be overwritten.
   */
  tick(wallMs: number, afterMs = 0, afterLogical = 0): void {
    const { ms, logical } = this
    const isAccepted = this.observe(afterMs, afterLogical, wallMs)
    if (wallMs > this.ms) {
      this.ms = wallMs
      this.logical = 0
    } else if (this.logical < logicalMax) this.logical++
    else {
      // The logical counter is exhausted, after 65,536 timestamps or because the wall clock went back. Use the next
      // millisecond.
      this.ms++
      this.logical = 0
    }
    this.stampMs = this.ms
    this.stampLogical = this.logical
    if (!isAccepted) this.#stampAfter(afterMs, afterLogical)
    invariant(compareStamps(this.ms, this.logical, ms, logical) > 0, 'the hybrid clock must advance from %s', ms)
    // The stamps are equal only if the overwritten one is the greatest that the format can hold.
    invariant(
      compareStamps(this.stampMs, this.stampLogical, afterMs, afterLogical) >= 0,
      'the stamp %s must not precede the stamp %s that it overwrites',
      this.stampMs,
      afterMs,
    )
  }

  /**
   * Advances the clock to a timestamp from another node. Returns false and counts it in `refused` if it is more than
   * `maxSkewMs` ahead of both the wall clock and the fences, so that one wrong clock cannot advance the clocks of all
   * nodes.
   */
  observe(ms: number, logical: number, wallMs: number): boolean {
    if (ms > Math.max(wallMs, this.floorMs) + this.#maxSkewMs) {
      this.refused++
      return false
    }
    if (compareStamps(ms, logical, this.ms, this.logical) > 0) {
      this.ms = ms
      this.logical = logical
    }
    return true
  }

  /**
   * Advances the clock to at least `ms`, regardless of the wall clock. Members reject writes with timestamps up to
   * their fences, so `FenceClock` calls this to keep new timestamps above all of them.
   */
  raise(ms: number): void {
    this.floorMs = Math.max(this.floorMs, ms)
    if (ms <= this.ms) return
    this.ms = ms
    this.logical = 0
  }

  /** Returns a copy that is raised to `ms`, for a write whose time must not affect the timestamps of later ones. */
  raisedCopy(ms: number): HybridClock {
    const copy = Object.assign(new HybridClock(this.#maxSkewMs), this)
    copy.raise(ms)
    return copy
  }

  #stampAfter(ms: number, logical: number): void {
    if (compareStamps(ms, logical, this.stampMs, this.stampLogical) < 0) return
    const carries = logical === logicalMax && ms < stampMsMax
    this.stampMs = carries ? ms + 1 : ms
    this.stampLogical = carries ? 0 : Math.min(logical + 1, logicalMax)
  }
}
