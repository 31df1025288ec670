/** Largest logical part of a stamp: 16 bits. */
export const logicalMax = 0xffff
/** Largest milliseconds of a stamp: 48 bits. */
export const stampMsMax = 2 ** 48 - 1

/** Negative if the first stamp is earlier, 0 if both are equal. */
export const compareStamps = (aMs: number, aLogical: number, bMs: number, bLogical: number): number =>
  aMs - bMs || aLogical - bLogical

/**
 * Hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014): stays close to the wall clock, but each
 * stamp is later than every stamp that the clock has made or observed. It never goes back, even if the wall clock does.
 *
 * A stamp has two numbers, `ms` (48 bits) and `logical` (16 bits). They are separate because together they exceed a
 * safe integer, and a BigInt would be allocated for each write. Two actors can make equal stamps: the actor breaks the
 * tie.
 */
export class HybridClock {
  /** The latest stamp made, or observed and accepted. */
  ms = 0
  logical = 0
  /** The stamp that the last `tick` made. */
  stampMs = 0
  stampLogical = 0
  /**
   * Observed stamps that were refused because they were too far ahead. If this is not 0, a clock in the cluster or of a
   * client is wrong.
   */
  refused = 0
  readonly #maxSkewMs: number

  /** `maxSkewMs`: how far an observed stamp may be ahead of this node's wall clock. */
  constructor(maxSkewMs: number) {
    this.#maxSkewMs = maxSkewMs
  }

  /**
   * Makes the next stamp, in `stampMs` and `stampLogical`. It is later than all stamps before it, and than the given
   * one, which is that of the write being replaced. If the given stamp is too far ahead, the new stamp still follows
   * it, but the clock does not move: a wrong clock affects only the keys it wrote, and these can be overwritten.
   */
  tick(wallMs: number, afterMs = 0, afterLogical = 0): void {
    const isAccepted = this.observe(afterMs, afterLogical, wallMs)
    if (wallMs > this.ms) {
      this.ms = wallMs
      this.logical = 0
    } else if (this.logical < logicalMax) this.logical++
    else {
      // 65,536 stamps in one millisecond, or the wall clock went back: use the next millisecond.
      this.ms++
      this.logical = 0
    }
    this.stampMs = this.ms
    this.stampLogical = this.logical
    if (!isAccepted) this.#stampAfter(afterMs, afterLogical)
  }

  /**
   * Makes later stamps follow this one, which comes from another node. Returns false, and counts it, if the stamp is
   * more than `maxSkewMs` ahead of the wall clock: otherwise one wrong clock would move the clocks of all nodes.
   */
  observe(ms: number, logical: number, wallMs: number): boolean {
    if (ms > wallMs + this.#maxSkewMs) {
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
   * Makes all later stamps follow this time, whatever the wall clock says. For promises made before the process
   * restarted.
   */
  raise(ms: number): void {
    if (ms <= this.ms) return
    this.ms = ms
    this.logical = 0
  }

  #stampAfter(ms: number, logical: number): void {
    if (compareStamps(ms, logical, this.stampMs, this.stampLogical) < 0) return
    const carries = logical === logicalMax && ms < stampMsMax
    this.stampMs = carries ? ms + 1 : ms
    this.stampLogical = carries ? 0 : Math.min(logical + 1, logicalMax)
  }
}
