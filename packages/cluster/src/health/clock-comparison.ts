import type { MemberNumber } from '../port/identity.js'
import { majorityOf } from '../port/partition-config.js'
import { isPlaced, presentMembers, type Topology } from '../port/topology.js'
import {
  clockOffsetMaxMs,
  clockOffsetMs,
  correctionTo,
  fallbackCorrectionMs,
  isCorrectionRefuted,
  majorityCorrectionMs,
  type PeerClock,
} from './clock-policy.js'
import { type ClusterClock, canBeOutvoted } from './cluster-clock.js'

const readingTtlMs = 5000
/** A starting node whose peers disagree waits so long for more of them. */
const disagreementMs = 1000

/** Keeps the latest reading of each member's clock, and corrects the `ClusterClock` by them. */
export class ClockComparison {
  /** See `clockOffsetMs`. */
  offsetMs = 0
  /** A majority has confirmed this node's time since its start. */
  isConfirmed = false
  readonly #self: MemberNumber
  readonly #clock: ClusterClock
  readonly #readings = new Map<MemberNumber, PeerClock & { readonly atMs: number }>()
  #isOutvoted = false
  #disagreesSinceMs: number | undefined

  constructor(self: MemberNumber, clock: ClusterClock) {
    this.#self = self
    this.#clock = clock
  }

  get isWrong(): boolean {
    return this.#isOutvoted && this.#clock.correctionMs !== 0
  }

  has(member: MemberNumber): boolean {
    return this.#readings.has(member)
  }

  /** A slow round trip would agree with a wrong clock. It is used only by a node that has no time at all. */
  record(member: MemberNumber, reading: PeerClock, atMs: number): void {
    if (reading.roundTripMs <= clockOffsetMaxMs || !this.#clock.isKnown)
      this.#readings.set(member, { ...reading, atMs })
  }

  /** After a jump of that member's clock, or without a member, of the local one. */
  forget(member?: MemberNumber): void {
    if (member === undefined) this.#readings.clear()
    else this.#readings.delete(member)
  }

  decide(topology: Topology, nowMs: number): void {
    const clock = this.#clock
    for (const [member, { atMs }] of this.#readings) if (nowMs - atMs > readingTtlMs) this.#readings.delete(member)
    const readings = [...this.#readings.values()]
    // An outvoted clock must not make a right one look wrong while other members are away.
    this.offsetMs = clockOffsetMs(readings.map((each) => ({ ...each, peerMs: each.peerMs + (each.correctionMs ?? 0) })))
    const members = [...presentMembers(topology).values()]
      .filter((member) => isPlaced(member) || this.#hasReading(member.number))
      .map(({ number }) => number)
    clock.isGuarded = canBeOutvoted(topology, this.#self)
    if (presentMembers(topology).size < 3 && clock.isGuarded) {
      // The first node leads everything. A store that ran ahead of it would spread its time once a third node has joined.
      const first = this.#readings.get(topology.voters[0]!)
      if (first !== undefined) clock.correct(correctionTo(first))
      this.#isOutvoted = false
      return
    }
    const correctionMs = clock.isGuarded ? majorityCorrectionMs(readings, members, this.isWrong) : 0
    if (correctionMs !== undefined) {
      clock.correct(correctionMs)
      this.isConfirmed = clock.isGuarded
      this.#isOutvoted = correctionMs !== 0
    } else if (!clock.isKnown) this.#fallBack(topology, readings, nowMs)
    else if (isCorrectionRefuted(readings, members, clock.correctionMs)) clock.correct(0)
    // Without a majority nobody is wrong. While members are only silent, the last decision stands.
    else if (members.every((member) => this.#hasReading(member))) this.#isOutvoted = false
  }

  /** A node that could serve must not wait for a majority of clocks that may never come. */
  #fallBack({ etcd, voters, rows }: Topology, readings: readonly PeerClock[], nowMs: number): void {
    const clock = this.#clock
    const countWithReading = (members: readonly MemberNumber[]) =>
      members.filter((member) => this.#hasReading(member)).length
    const couldServe =
      etcd === undefined
        ? countWithReading(voters) >= majorityOf(voters)
        : rows.some((each) => 2 * countWithReading(each.at(-1)!.owners) >= each.at(-1)!.owners.length)
    if (!couldServe && readings.every(({ correctionMs }) => correctionMs === undefined)) return
    this.#disagreesSinceMs ??= nowMs
    if (nowMs - this.#disagreesSinceMs >= disagreementMs)
      clock.correct(fallbackCorrectionMs(readings, clock.lowerBoundMs - clock.machineMs))
  }

  #hasReading(member: MemberNumber): boolean {
    return member === this.#self || this.#readings.has(member)
  }
}
