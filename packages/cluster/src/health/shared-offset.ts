import { clockStepMinMs, offsetOf, type ReachedTime } from '@caskade/engine/internal'
import type { MemberNumber } from '../port/identity.js'
import { gates, protocolOf } from '../port/protocol.js'
import { presentMembers, type Topology } from '../port/topology.js'
import { reservedAhead } from '../strong/journal/reserved-times.js'
import { clockOffsetMaxMs, journalLeadMaxMs } from './clock-policy.js'
import type { ClusterClock } from './cluster-clock.js'

const reportTtlMs = 5000
/** `journalMs` allows for times that were reserved this far ahead. */
const reservedAheadMs = reservedAhead / 4096

/**
 * Keeps the offset of this node's `StoreTime` equal to those of the other members. Each member notices a step of the
 * cluster's clock by itself, so their offsets differ at most by the skew, until they take the largest. `Health` owns it.
 * See docs/internals/engine/time.md#clusters.
 */
export class SharedOffset {
  /** The time at which stored data of an earlier release stands still, or 0. */
  stuckMs = 0
  readonly #self: MemberNumber
  readonly #clock: ClusterClock
  readonly #journalMs: () => number
  readonly #reports = new Map<MemberNumber, ReachedTime & { readonly atMs: number }>()
  #hasSettled = false

  /** `journalMs` returns a lower bound of the time from the node's strong partitions. */
  constructor(self: MemberNumber, clock: ClusterClock, journalMs: () => number) {
    this.#self = self
    this.#clock = clock
    this.#journalMs = journalMs
  }

  /** Returns what the peers must know about this node's time, which is nothing while no clock was ever stepped back. */
  report(topology: Topology): ReachedTime | undefined {
    const { time, isKnown } = this.#clock
    if (time.isHeld || !isEnabled(topology)) return undefined
    const { reached } = time
    return reached.steps.length > 0 || (!isKnown && reached.timeMs > 0) ? reached : undefined
  }

  record(member: MemberNumber, report: ReachedTime, atMs: number): void {
    this.#reports.set(member, { ...report, atMs })
  }

  /** Lets a starting node continue from the latest time that any member has reached. Call it before the time is known. */
  resume(topology: Topology, nowMs: number): void {
    const { time } = this.#clock
    for (const report of this.#followed(topology, nowMs))
      if (
        report.steps.length > 0
          ? report.timeMs > time.reached.timeMs
          : !time.isHeld && isLaterStop(report, time.reached)
      ) {
        time.isHeld = false
        time.resume(report)
      }
  }

  /** Call it whenever the clock may have been corrected, once the time is known. */
  agree(topology: Topology, nowMs: number): void {
    const clock = this.#clock
    const { time } = clock
    const clockMs = clock.now() - time.offsetMs
    const followsFirst = presentMembers(topology).size < 3
    for (const { timeMs, steps, isExact } of this.#followed(topology, nowMs)) {
      const offsetMs = offsetOf(steps)
      const isBetter = followsFirst ? offsetMs !== time.offsetMs : offsetMs > time.offsetMs
      const isNew = isBetter || (time.steps.length === 0 && steps.length > 0)
      if (isNew && isExact && Math.abs(timeMs - offsetMs - clockMs) <= clockOffsetMaxMs) time.adopt(steps, clockMs)
    }
    const mustHold = !isEnabled(topology) && presentMembers(topology).size > 1
    time.isHeld ||= mustHold
    if (time.isHeld || !this.#hasSettled) this.#settle(clockMs, mustHold)
  }

  /** Continues from the journal's time, if the store has lost it. Data of an earlier release keeps standing still. */
  #settle(clockMs: number, mustHold: boolean): void {
    const { time, lowerBoundMs } = this.#clock
    const timeMs = clockMs + time.offsetMs
    const journalMs = Math.max(this.#journalMs() + reservedAheadMs, this.#hasSettled ? 0 : lowerBoundMs)
    const reachedMs = Math.max(time.latestMs, journalMs > timeMs + journalLeadMaxMs + reservedAheadMs ? journalMs : 0)
    this.stuckMs = time.isHeld && reachedMs > timeMs + clockStepMinMs ? Math.max(this.stuckMs, reachedMs) : 0
    this.#hasSettled = true
    if (this.stuckMs === 0 && !mustHold) time.raise(reachedMs, clockMs)
  }

  /** Returns the recent reports that count, as of now. The first of two nodes follows nobody. */
  *#followed(topology: Topology, nowMs: number): Generator<ReachedTime> {
    if (!isEnabled(topology) || (presentMembers(topology).size < 3 && topology.voters[0] === this.#self)) return
    for (const [member, { timeMs, steps, isExact, atMs }] of this.#reports)
      if (nowMs - atMs > reportTtlMs) this.#reports.delete(member)
      else yield { timeMs: isExact ? timeMs + nowMs - atMs : timeMs, steps, isExact }
  }
}

const isEnabled = (topology: Topology): boolean => protocolOf(topology) >= gates.clockOffset.protocol

/** A report without steps is a starting peer's stored time, or else only a reading of its machine's clock. */
const isLaterStop = (report: ReachedTime, own: ReachedTime): boolean => !report.isExact && report.timeMs > own.timeMs
