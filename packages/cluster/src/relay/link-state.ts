import type { MemberNumber, NodeId } from '../port/identity.js'

/* Times in this file are counted in rounds of `Relay`, so a pause of this process counts as at most one round. */

/** Rounds without a direct frame after which a relay is sought. Health pings arrive every two rounds. */
const silentRounds = 3
/** Rounds without a reply after which a relay is abandoned. */
const replyRounds = 2
/** Rounds for which a peer's request to use a relay stays valid. */
const leaseRounds = 4

/** One use of a relay, for one direction. Like a TCP connection, a route delivers a prefix of its frames, in order. */
export interface Route {
  readonly number: number
  readonly relay: LinkState
  /** Number of frames sent on an outbound route, or received on an inbound route. */
  sequence: number
}

/** The state of this node's link to one other member. The two directions are independent. */
export class LinkState {
  readonly member: MemberNumber
  readonly id: NodeId
  /** The only route from which this node accepts the peer's frames. */
  inbound: Route | undefined
  /** The route on which this node sends to the peer. */
  outbound: Route | undefined
  /** The highest route number that the peer has requested. */
  lastOutbound = 0
  /** The relay reported in the last `link-broken` event, until `link-restored` is reported. */
  reportedRelay: LinkState | undefined
  /** Whether frames were relayed since the last reported disconnect. Those frames may have arrived. */
  hasRelayed = false
  /** The first relay through which the peer has replied since its last direct frame, as long as replies keep coming. */
  workingRelay: LinkState | undefined
  #roundsWithoutFrame = 0
  #roundsWithoutReply = Number.POSITIVE_INFINITY
  #roundsWithoutRequest = 0

  constructor(member: MemberNumber, id: NodeId) {
    this.member = member
    this.id = id
  }

  get isSilent(): boolean {
    return this.#roundsWithoutFrame > silentRounds
  }

  /**
   * Whether the peer has recently replied through a relay instead of directly. Stays true while a replacement relay is
   * sought.
   */
  get isRelayed(): boolean {
    return this.isSilent && this.#roundsWithoutReply <= replyRounds + leaseRounds
  }

  /**
   * Whether the outbound route's lease has expired. New frames then wait until the relayed frames have arrived, to
   * preserve their order.
   */
  get isDraining(): boolean {
    return this.outbound !== undefined && this.#roundsWithoutRequest > leaseRounds
  }

  get hasDrainFailed(): boolean {
    return this.outbound !== undefined && this.#roundsWithoutRequest > leaseRounds + replyRounds
  }

  nextRound(): void {
    this.#roundsWithoutFrame++
    this.#roundsWithoutRequest++
    if (++this.#roundsWithoutReply > replyRounds) this.workingRelay = undefined
  }

  onDirectFrame(): void {
    this.#roundsWithoutFrame = 0
    this.workingRelay = undefined
  }

  onRelayedFrame(relay: LinkState): void {
    if (!this.isSilent) return
    this.workingRelay ??= relay
    if (this.workingRelay === relay) this.#roundsWithoutReply = 0
  }

  renewLease(): void {
    this.#roundsWithoutRequest = 0
  }
}
