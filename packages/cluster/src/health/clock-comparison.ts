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
/**
 * A starting node that finds no majority of agreeing clocks waits this long for more samples of its peers' clocks, and
 * then picks a time without a majority.
 */
const disagreementMs = 1000

/**
 * Keeps the latest reading of each member's clock, and corrects the local `ClusterClock` to the majority's time.
 * `Health` feeds it a reading for each ping round trip, and calls `decide`.
 *
 * Readings expire after 5 seconds. The rules are the pure functions in clock-policy.ts.
 */
export class ClockComparison {
  /** The local clock's offset from the median clock of the cluster. See `clockOffsetMs`. */
  offsetMs = 0
  /** Whether a majority has confirmed this node's time since startup. */
  isConfirmed = false
  /** While the time is unknown: whether `ClusterClock.guessMs` takes the clock of at least one peer into account. */
  hasPeerTime = false
  readonly #self: MemberNumber
  readonly #clock: ClusterClock
  readonly #readings = new Map<MemberNumber, PeerClock & { readonly atMs: number }>()
  #isOutvoted = false
  readonly #journalMs: () => number
  /** Since when this node has reached a peer, and since when it has reached enough of them to pick a time. */
  #reachesPeerSinceMs: number | undefined
  #reachesEnoughSinceMs: number | undefined

  /** `journalMs` returns a lower bound of the time from the node's strong partitions. */
  constructor(self: MemberNumber, clock: ClusterClock, journalMs: () => number) {
    this.#journalMs = journalMs
    this.#self = self
    this.#clock = clock
  }

  get isWrong(): boolean {
    return this.#isOutvoted && this.#clock.correctionMs !== 0
  }

  has(member: MemberNumber): boolean {
    return this.#readings.has(member)
  }

  /**
   * Stores a sample of a peer's clock. A sample with a slow round trip is too imprecise to expose a wrong clock, so it
   * is kept only while this node is starting and does not know the cluster time yet.
   */
  record(member: MemberNumber, reading: PeerClock, atMs: number): void {
    if (reading.roundTripMs <= clockOffsetMaxMs || !this.#clock.isKnown)
      this.#readings.set(member, { ...reading, atMs })
  }

  /**
   * Discards the sample of a member's clock after that clock has jumped. Call it without a member after the local clock
   * has jumped, to discard all samples.
   */
  forget(member?: MemberNumber): void {
    if (member === undefined) this.#readings.clear()
    else this.#readings.delete(member)
    this.hasPeerTime &&= this.#readings.size > 0
  }

  decide(topology: Topology, nowMs: number): void {
    const clock = this.#clock
    for (const [member, { atMs }] of this.#readings) if (nowMs - atMs > readingTtlMs) this.#readings.delete(member)
    const readings = [...this.#readings.values()]
    // Compare with each peer's time including the correction that the peer applies to its system clock. Otherwise,
    // while other members are down, a peer whose system clock is known to be wrong could make this node's correct clock
    // look wrong.
    this.offsetMs = clockOffsetMs(readings.map((each) => ({ ...each, peerMs: each.peerMs + (each.correctionMs ?? 0) })))
    const members = [...presentMembers(topology).values()]
      .filter((member) => isPlaced(member) || this.#hasReading(member.number))
      .map(({ number }) => number)
    clock.isGuarded = canBeOutvoted(topology, this.#self)
    if (presentMembers(topology).size < 3 && clock.isGuarded) {
      // In a two-node cluster, the second node follows the first node's clock. The first node is the only voter and,
      // with the default replication factor, leads all partitions. If the second node used its own clock, its
      // timestamps could run ahead, and would spread to the cluster once a third node joins.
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
    // If all members responded but no majority of clocks agrees, the local clock does not count as wrong. While some
    // members are unresponsive, `#isOutvoted` keeps its value.
    else if (members.every((member) => this.#hasReading(member))) this.#isOutvoted = false
    if (clock.isGuarded && clock.isKnown && !this.isConfirmed) this.#catchUpWithJournal(readings)
  }

  /**
   * Sets the time of a starting node although no majority of clocks agrees. Otherwise a node that reaches enough
   * members to serve requests could wait forever. With fewer members, it only improves the node's guess.
   */
  #fallBack({ etcd, voters, rows }: Topology, readings: readonly PeerClock[], nowMs: number): void {
    const clock = this.#clock
    const countWithReading = (members: readonly MemberNumber[]) =>
      members.filter((member) => this.#hasReading(member)).length
    const couldServe =
      etcd === undefined
        ? countWithReading(voters) >= majorityOf(voters)
        : rows.some((each) => 2 * countWithReading(each.at(-1)!.owners) >= each.at(-1)!.owners.length)
    const hasConfirmedPeer = readings.some(({ correctionMs }) => correctionMs !== undefined)
    const correctionMs = fallbackCorrectionMs(readings, clock.lowerBoundMs - clock.time.offsetMs - clock.machineMs)
    const hasWaited = (sinceMs = nowMs): boolean => nowMs - sinceMs >= disagreementMs
    this.#reachesPeerSinceMs = readings.length > 0 ? (this.#reachesPeerSinceMs ?? nowMs) : undefined
    this.#reachesEnoughSinceMs = couldServe || hasConfirmedPeer ? (this.#reachesEnoughSinceMs ?? nowMs) : undefined
    if (readings.length > 0) clock.guessCorrectionMs = correctionMs
    this.hasPeerTime =
      hasConfirmedPeer || readings.some((each) => correctionTo(each) === 0) || hasWaited(this.#reachesPeerSinceMs)
    if (hasWaited(this.#reachesEnoughSinceMs)) clock.correct(correctionMs)
  }

  /**
   * Picks the time again if the journal has overtaken it. A node that was down for long cannot tell that its clock is
   * behind, until it follows a peer that has rejected this clock.
   */
  #catchUpWithJournal(readings: readonly PeerClock[]): void {
    const clock = this.#clock
    const minMs = this.#journalMs() - clock.time.offsetMs - clock.machineMs
    if (readings.length === 0 || minMs <= clock.correctionMs) return
    const correctionMs = fallbackCorrectionMs(readings, minMs)
    if (correctionMs > clock.correctionMs + clockOffsetMaxMs) clock.correct(correctionMs)
  }

  #hasReading(member: MemberNumber): boolean {
    return member === this.#self || this.#readings.has(member)
  }
}
