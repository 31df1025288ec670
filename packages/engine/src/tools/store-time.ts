import { invariant } from '../errors/invariant.js'
import { type ClockSteps, offsetOf } from './clock-steps.js'

/** A smaller correction of the clock changes no offset: time stands still or skips ahead by that much. */
export const clockStepMinMs = 1000
/** The number of steps that are remembered. */
export const clockStepsMax = 28
/** Fraction by which the rates of the clock and the monotonic clock may differ. */
export const clockDriftShare = 0.125
/** A clock that returns to within this of an earlier setting gets exactly the earlier offset. */
const sameSettingMs = 250
/** The longest gap of unknown cause that counts as downtime while there is an offset. */
const rebootMsMax = 3_600_000

/** A store time that an earlier process or another node has reached. */
export interface ReachedTime {
  readonly timeMs: number
  readonly steps: ClockSteps
  /** Whether `timeMs` is the present store time. Otherwise an unknown time has passed since. */
  readonly isExact: boolean
}

/** Returns the offset with which store time continues from a reached time, when the clock shows `clockMs`. */
export function offsetAfter(
  { timeMs, steps, isExact }: ReachedTime,
  clockMs: number,
  downtimeMsMax: number = rebootMsMax,
): number {
  const [offsetMs, wantedMs] = [offsetOf(steps), Math.round(timeMs - clockMs)]
  const offsets = steps.map((step) => step.offsetMs)
  // A gap is downtime if it is too short to undo the last step back. Otherwise it counts as a step forward, so that
  // keys expire late rather than early.
  const lastStepMs = offsetMs - Math.max(0, ...offsets.filter((ms) => ms < offsetMs))
  const gapMs = offsetMs - wantedMs
  if (!isExact && gapMs >= 0 && gapMs < Math.min(lastStepMs - clockStepMinMs, downtimeMsMax)) return offsetMs
  if (wantedMs <= clockStepMinMs) return 0
  if (Math.abs(gapMs) <= clockStepMinMs) return offsetMs
  return offsets.findLast((ms) => Math.abs(ms - wantedMs) <= sameSettingMs) ?? wantedMs
}

/**
 * Returns the offset by which to read a copy of a store at `clockMs`. A copy may be of any age, and the reader's clock
 * says nothing about a further step back.
 */
export const offsetOfCopy = (reached: ReachedTime, clockMs: number): number =>
  Math.min(offsetOf(reached.steps), offsetAfter(reached, clockMs, Number.POSITIVE_INFINITY))

/**
 * Keeps time running when the clock is stepped: a step back is added to an offset, and a step forward first uses the
 * offset up. Store time is the clock plus that offset. See docs/internals/engine/time.md.
 *
 * An embedded store has its own. A node has one for its store, strong partitions and buckets. The store persists it.
 */
export class StoreTime {
  steps: ClockSteps = []
  offsetMs = 0
  /**
   * While set, steps of the clock change no offset, so stored times stand still until the clock catches up. That is the
   * state of data whose expiries an earlier release has stored by the clock.
   */
  isHeld = false
  /** The highest store time since the last step. */
  latestMs = 0
  /** Called when `steps` has changed, before the new offset is used. */
  onStep: ((timeMs: number) => void) | undefined
  readonly #monotonicMs: () => number
  /** The last reading of the clock, and its monotonic time. */
  #clockMs = Number.NaN
  #readAtMs = 0
  /** The time from which the next reading continues. */
  #resumed: ReachedTime | undefined

  constructor(monotonicMs: () => number) {
    this.#monotonicMs = monotonicMs
  }

  /** Returns the store time for a fresh reading of the clock. It can go back by up to `clockStepMinMs`. */
  at(clockMs: number): number {
    if (clockMs !== this.#clockMs) this.#read(clockMs)
    return clockMs + this.offsetMs
  }

  /** Continues from this time at the next reading of the clock. */
  resume(reached: ReachedTime): void {
    this.steps = reached.steps
    this.offsetMs = offsetOf(reached.steps)
    this.#resumed = reached
    this.#clockMs = Number.NaN
    this.latestMs = this.isHeld ? reached.timeMs : 0
    this.#readAtMs = this.#monotonicMs()
  }

  /** The time that has been reached. It does not read the clock. */
  get reached(): ReachedTime {
    const elapsedMs = this.#monotonicMs() - this.#readAtMs
    const { timeMs, isExact } = this.#resumed ?? { timeMs: this.#clockMs + this.offsetMs || 0, isExact: true }
    return { timeMs: isExact && timeMs > 0 ? timeMs + elapsedMs : timeMs, steps: this.steps, isExact }
  }

  /** Ends `isHeld`, and continues from a time that stored data has reached, if that is ahead of the store time. */
  raise(timeMs: number, clockMs: number): void {
    const presentMs = this.at(clockMs)
    this.isHeld = false
    if (Math.max(timeMs, this.latestMs) > presentMs + clockStepMinMs)
      this.#continueFrom({ timeMs, steps: this.steps, isExact: true }, clockMs)
  }

  /** Takes over the steps of another node whose clock agrees with this one. */
  adopt(steps: ClockSteps, clockMs: number): void {
    this.isHeld = false
    this.#resumed = undefined
    this.#clockMs = clockMs
    this.#readAtMs = this.#monotonicMs()
    this.#setSteps(steps, clockMs)
  }

  #read(clockMs: number): void {
    const nowMs = this.#monotonicMs()
    const elapsedMs = nowMs - this.#readAtMs
    const timeMs = clockMs + this.offsetMs
    const isForward =
      this.offsetMs > 0 && clockMs - this.#clockMs - elapsedMs > clockStepMinMs + clockDriftShare * elapsedMs
    const isStep = isForward || timeMs < this.latestMs - clockStepMinMs
    const reached = (isStep || this.#resumed !== undefined) && !this.isHeld ? this.reached : undefined
    this.#resumed = undefined
    this.#clockMs = clockMs
    this.#readAtMs = nowMs
    if (reached !== undefined) this.#continueFrom(reached, clockMs)
    else if (timeMs > this.latestMs) this.latestMs = timeMs
  }

  #continueFrom(reached: ReachedTime, clockMs: number): void {
    const offsetMs = offsetAfter({ ...reached, timeMs: Math.max(reached.timeMs, this.latestMs) }, clockMs)
    const atMs = Math.max(Math.floor(clockMs) + offsetMs, this.steps.at(-1)?.atMs ?? 0)
    if (offsetMs !== this.offsetMs)
      this.#setSteps([...this.steps.slice(1 - clockStepsMax), { atMs, offsetMs }], clockMs)
    else this.latestMs = clockMs + offsetMs
  }

  #setSteps(steps: ClockSteps, clockMs: number): void {
    const offsetMs = offsetOf(steps)
    invariant(Number.isInteger(offsetMs) && offsetMs >= 0, 'the clock offset must not be %s', offsetMs)
    this.steps = steps
    this.offsetMs = offsetMs
    this.latestMs = clockMs + offsetMs
    this.onStep?.(this.latestMs)
  }
}
