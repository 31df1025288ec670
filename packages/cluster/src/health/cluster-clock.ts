import type { MemberNumber } from '../port/identity.js'
import { gates, protocolOf } from '../port/protocol.js'
import { presentMembers, type Topology } from '../port/topology.js'
import { clockOffsetMaxMs } from './clock-policy.js'

export interface MachineClocks {
  readonly wallMs: () => number
  readonly monotonicMs: () => number
  /** The wall clocks of all members, if they run in this process. A common jump then takes effect without a round trip. */
  readonly allWallsMs?: (() => readonly number[]) | undefined
}

/** The two clocks of a machine may differ in speed by this share without a jump. */
const driftShare = 0.125

/** Whether others can overrule the clock of this member: a majority, or the first of two nodes. */
export const canBeOutvoted = (topology: Topology, member: MemberNumber): boolean =>
  protocolOf(topology) >= gates.health.protocol &&
  (presentMembers(topology).size >= 3 || !topology.voters.includes(member))

/**
 * The wall clock for everything that a node stamps or expires: the machine's clock plus a correction, which is 0 while
 * that clock agrees with the majority. A jump of the machine's clock is cancelled in the very reading that finds it, until
 * `ClockComparison` has asked the other members.
 */
export class ClusterClock {
  /** The last reading of the machine's wall clock. */
  machineMs: number
  correctionMs = 0
  /** The first correction after the start. */
  startCorrectionMs = 0
  /** Number of jumps of the machine's clock. */
  jumps = 0
  /** False from `distrust` to `correct`. The time is then only a lower bound. */
  isKnown = true
  /** The monotonic time of a start or jump that the other members have not judged yet. */
  unconfirmedSinceMs: number | undefined
  /** False: the time follows jumps at once. */
  isGuarded = false
  readonly #machine: MachineClocks
  #readAtMs: number
  /** The lower bound minus the monotonic time. */
  #boundBaseMs = 0

  constructor(machine: MachineClocks) {
    this.#machine = machine
    this.machineMs = machine.wallMs()
    this.#readAtMs = machine.monotonicMs()
  }

  /** Milliseconds since 1970. Reads the monotonic clock only when the wall clock has changed, so about once a millisecond. */
  readonly now = (): number => {
    const wallMs = this.#machine.wallMs()
    if (wallMs !== this.machineMs) this.#advance(wallMs)
    return this.isKnown ? wallMs + this.correctionMs : Math.min(wallMs, this.lowerBoundMs)
  }

  /** A time that has certainly been reached. Only valid while the time is not known. */
  get lowerBoundMs(): number {
    return Math.floor(this.#boundBaseMs + this.#readAtMs * (1 - driftShare))
  }

  set lowerBoundMs(timeMs: number) {
    this.now()
    this.#boundBaseMs = Math.max(1, timeMs) - this.#readAtMs * (1 - driftShare)
  }

  /** Call it before a member opens its records, which then expire nothing until the time is known. */
  distrust(): void {
    this.isGuarded = true
    this.lowerBoundMs = 0
    if (this.#agreesInProcess()) return
    this.isKnown = false
    this.unconfirmedSinceMs = this.#readAtMs
  }

  /** Falls back to the machine's clock if the time is not known. For multi-master requests, which must work without peers. */
  trust(): void {
    if (!this.isKnown) this.correct(0)
  }

  correct(correctionMs: number): void {
    if (!this.isKnown) this.startCorrectionMs = correctionMs
    this.correctionMs = correctionMs
    this.isKnown = true
    this.unconfirmedSinceMs = undefined
  }

  #advance(wallMs: number): void {
    const nowMs = this.#machine.monotonicMs()
    const elapsedMs = nowMs - this.#readAtMs
    const jumpMs = wallMs - this.machineMs - elapsedMs
    const isJump = Math.abs(jumpMs) > clockOffsetMaxMs + driftShare * elapsedMs
    // A pause of the process between the two readings looks like a jump backwards.
    if (isJump && jumpMs < 0 && this.#machine.wallMs() - wallMs > clockOffsetMaxMs / 2) return
    this.machineMs = wallMs
    this.#readAtMs = nowMs
    if (!isJump) return
    this.jumps++
    if (this.isGuarded && this.isKnown) this.#cancel(jumpMs)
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
