import { clockDriftShare, offsetAfter, StoreTime } from '@caskade/engine/internal'
import type { MemberNumber } from '../port/identity.js'
import { presentMembers, type Topology } from '../port/topology.js'
import { clockOffsetMaxMs } from './clock-policy.js'

export interface MachineClocks {
  readonly wallMs: () => number
  readonly monotonicMs: () => number
  /**
   * Returns the wall clocks of all members, if they all run in this process. If all clocks jump together, the node can
   * then accept the new time without first asking its peers.
   */
  readonly allWallsMs?: (() => readonly number[]) | undefined
}

/**
 * Whether this member adopts another time if its own clock disagrees: the majority's, or in a two-node cluster the
 * first node's.
 */
export const canBeOutvoted = (topology: Topology, member: MemberNumber): boolean =>
  presentMembers(topology).size >= 3 || !topology.voters.includes(member)

/**
 * The wall clock for all timestamps and expiry on a node: the system clock plus a correction, which is 0 while the
 * system clock agrees with the majority. `ClockComparison` sets the correction. If the corrected clock is
 * itself set back, `time` adds an offset.
 *
 * While `isGuarded` is set, `now` offsets any jump of the system clock with an opposite correction, until the other
 * members' clocks have been checked. Between `distrust` and the first correction, `now` returns only a lower bound of
 * the true time, and `guessMs` has an estimate.
 */
export class ClusterClock {
  /** The node's store persists it, and `SharedOffset` keeps it equal to those of the other members. */
  readonly time: StoreTime
  /** The last reading of the machine's wall clock. */
  machineMs: number
  correctionMs = 0
  /** What must be added to a reading of the system clock at startup to get the cluster time. Final once that is known. */
  startCorrectionMs = 0
  /** What `guessMs` adds to the system clock, according to the peers that this node has reached. */
  guessCorrectionMs = 0
  /** Number of jumps of the machine's clock. */
  jumps = 0
  /**
   * Whether the cluster time is known. It is false from `distrust` until `correct`. Meanwhile `now` returns only a
   * lower bound of the true time.
   */
  isKnown = true
  /** Monotonic time of a startup or clock jump that has not been checked against the other members yet. */
  unconfirmedSinceMs: number | undefined
  /**
   * Whether `now` hides sudden jumps of the system clock, by adjusting `correctionMs` in the opposite direction. If
   * false, `now` follows jumps immediately.
   */
  isGuarded = false
  readonly #machine: MachineClocks
  #readAtMs: number
  /** The value of `lowerBoundMs` (a lower bound of the true time) at monotonic time 0. */
  #boundBaseMs = 0

  constructor(machine: MachineClocks) {
    this.#machine = machine
    this.time = new StoreTime(machine.monotonicMs)
    this.machineMs = machine.wallMs()
    this.#readAtMs = machine.monotonicMs()
  }

  /**
   * Returns the cluster time in milliseconds since 1970. It reads the monotonic clock only when the wall clock has
   * changed, so about once per millisecond.
   */
  readonly now = (): number => {
    const wallMs = this.#machine.wallMs()
    if (wallMs !== this.machineMs) this.#advance(wallMs)
    return this.isKnown ? this.time.at(wallMs + this.correctionMs) : Math.min(wallMs, this.lowerBoundMs)
  }

  /** See `Now.guessMs`. It belongs to the last call of `now`. */
  get guessMs(): number | undefined {
    return this.isKnown ? undefined : this.#guess()
  }

  #guess(): number {
    const clockMs = Math.floor(this.machineMs + this.guessCorrectionMs)
    return clockMs + (this.time.offsetMs && offsetAfter(this.time.reached, clockMs))
  }

  /** A lower bound of the true time. Valid only while `isKnown` is false. */
  get lowerBoundMs(): number {
    return Math.floor(this.#boundBaseMs + this.#readAtMs * (1 - clockDriftShare))
  }

  set lowerBoundMs(timeMs: number) {
    this.now()
    this.#boundBaseMs = Math.max(1, timeMs) - this.#readAtMs * (1 - clockDriftShare)
  }

  /**
   * Marks the time as unknown. Call this before a member opens its stores, so that no record expires by an unverified
   * clock.
   */
  distrust(): void {
    this.isGuarded = true
    this.lowerBoundMs = 0
    this.time.resume({ timeMs: 0, steps: [], isExact: false })
    if (this.#agreesInProcess()) return
    this.isKnown = false
    this.unconfirmedSinceMs = this.#readAtMs
  }

  /** Falls back to the system clock if the time is unknown. Only for a node that no majority can outvote. */
  trust(): void {
    if (!this.isKnown) this.correct(0)
  }

  correct(correctionMs: number): void {
    if (!this.isKnown) this.startCorrectionMs += this.time.at(this.machineMs + correctionMs) - this.machineMs
    this.correctionMs = correctionMs
    this.isKnown = true
    this.unconfirmedSinceMs = undefined
  }

  #advance(wallMs: number): void {
    const nowMs = this.#machine.monotonicMs()
    const elapsedMs = nowMs - this.#readAtMs
    const jumpMs = wallMs - this.machineMs - elapsedMs
    const isJump = Math.abs(jumpMs) > clockOffsetMaxMs + clockDriftShare * elapsedMs
    // A process pause between the two clock reads looks like a backward jump, so read the wall clock again to rule that
    // out.
    if (isJump && jumpMs < 0 && this.#machine.wallMs() - wallMs > clockOffsetMaxMs / 2) return
    this.machineMs = wallMs
    this.#readAtMs = nowMs
    if (!isJump) return
    this.jumps++
    if (this.isGuarded && this.isKnown) this.#cancel(jumpMs)
    if (this.isKnown) return
    this.startCorrectionMs += Math.round(jumpMs)
    this.guessCorrectionMs = 0
  }

  #cancel(jumpMs: number): void {
    const correctionMs = Math.round(this.correctionMs - jumpMs)
    if (Math.abs(correctionMs) <= clockOffsetMaxMs / 2 || this.#agreesInProcess()) this.correct(0)
    else {
      this.correctionMs = correctionMs
      this.unconfirmedSinceMs = this.#readAtMs
    }
  }

  #agreesInProcess(): boolean {
    const all = this.#machine.allWallsMs?.() ?? []
    return 2 * all.filter((wallMs) => Math.abs(wallMs - this.machineMs) <= clockOffsetMaxMs).length > all.length
  }
}
