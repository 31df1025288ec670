import { type HybridClock, stampMsMax } from '../causality/hybrid-clock.js'

/** The speed of the fence clock. It is below 1, so that the wall clock catches up with a fence in the future. */
const speed = 0.5

/**
 * The highest fence that this node has heard of, advancing at half the speed of the monotonic clock
 * (docs/internals/cluster/repair.md#wrong-clocks). `RepairRounds` owns it.
 *
 * It keeps the hybrid clock above the fences of all members. While the wall clock is right it lags behind, and has no
 * effect. If a fence lies in the future, it replaces the wall clock, so that fences advance and tombstones are purged.
 * `StoreTime` cannot replace it: a held time takes no offset, and the fences that were set meanwhile may be ahead of it.
 */
export class FenceClock {
  readonly #clock: HybridClock
  /** How far new timestamps stay ahead, so that a fence passes them no sooner than the grace period later. */
  readonly #leadMs: number
  #baseMs = 0
  /** Monotonic time at which the fence was `baseMs`, or `undefined` until the first `at`. */
  #sinceMs: number | undefined

  constructor(clock: HybridClock, graceMs: number, storedFenceMs: number) {
    this.#clock = clock
    this.#leadMs = 1 + Math.ceil(graceMs * speed)
    this.raise(storedFenceMs)
  }

  /** Returns the fence at this monotonic time, or 0 if no member has one. Keeps the hybrid clock above it. */
  at(monotonicMs: number): number {
    if (this.#baseMs === 0) return 0
    this.#sinceMs ??= monotonicMs
    const fenceMs = this.#baseMs + Math.floor((monotonicMs - this.#sinceMs) * speed)
    this.#raiseClock(fenceMs)
    return fenceMs
  }

  /** Takes over a member's fence if it is higher. Without `monotonicMs`, it begins to advance at the next `at`. */
  raise(fenceMs: number, monotonicMs?: number): void {
    // No clock shows such a time, and the timestamps above it would not fit their format.
    if (fenceMs > stampMsMax / 2) return
    if (fenceMs <= (monotonicMs === undefined ? this.#baseMs : this.at(monotonicMs))) return
    this.#baseMs = fenceMs
    this.#sinceMs = monotonicMs
    this.#raiseClock(fenceMs)
  }

  #raiseClock(fenceMs: number): void {
    this.#clock.fenceMs = Math.max(this.#clock.fenceMs, fenceMs)
    this.#clock.raise(fenceMs + this.#leadMs)
  }
}
