import type { MemberNumber, NodeId } from '../port/identity.js'

/* Times are counted in rounds of `Relay`, so a pause of this process counts as one round at most. */

/** Rounds without a direct frame after which relays are asked. Health pings arrive every two rounds. */
const silentRounds = 3
/** Rounds without a reply or a `drained` after which a relay is given up. */
const answerRounds = 2
/** Rounds for which a request is valid. */
const leaseRounds = 4

/** What this node knows of its link to one other member. The two directions are independent. */
export class LinkState {
  readonly member: MemberNumber
  readonly id: NodeId
  /** Inbound: the relay that this node has asked the peer to send through. */
  inboundRelay: LinkState | undefined
  /** Outbound: the relay through which this node sends to the peer. */
  outboundRelay: LinkState | undefined
  /** Frames were relayed since the last disconnect that was reported, so they may have arrived. */
  hasRelayed = false
  #silentFor = 0
  /** The first relay that has answered since the last direct frame. */
  #workingRelay: LinkState | undefined
  #unansweredFor = 0
  #unrequestedFor = 0

  constructor(member: MemberNumber, id: NodeId) {
    this.member = member
    this.id = id
  }

  get isSilent(): boolean {
    return this.#silentFor > silentRounds
  }

  /** The lease has ended. Frames wait until those that were relayed have arrived, so that they keep their order. */
  get isDraining(): boolean {
    return this.outboundRelay !== undefined && this.#unrequestedFor > leaseRounds
  }

  get hasDrainFailed(): boolean {
    return this.outboundRelay !== undefined && this.#unrequestedFor > leaseRounds + answerRounds
  }

  /** The relay to send the next request through. Absent: none has answered lately. */
  get workingRelay(): LinkState | undefined {
    return this.#workingRelay
  }

  nextRound(): void {
    this.#silentFor++
    this.#unrequestedFor++
    if (++this.#unansweredFor > answerRounds) this.#workingRelay = undefined
  }

  heardDirectly(): void {
    this.#silentFor = 0
    this.#workingRelay = undefined
  }

  repliedThrough(relay: LinkState): void {
    if (!this.isSilent) return
    this.#workingRelay ??= relay
    if (this.#workingRelay === relay) this.#unansweredFor = 0
  }

  requestedThrough(relay: LinkState): void {
    this.outboundRelay = relay
    this.#unrequestedFor = 0
  }
}
