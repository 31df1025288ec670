import type { MemberNumber, NodeId } from '../port/identity.js'

/* Times are counted in rounds of `Relay`, so a pause of this process counts as one round at most. */

/** Rounds without a direct frame after which relays are asked. Health pings arrive every two rounds. */
const silentRounds = 3
/** Rounds without an answer after which a relay is given up. */
const replyRounds = 2
/** Rounds for which a request is valid. */
const leaseRounds = 4

/** One use of a relay, for one direction. Like a TCP connection, it delivers a prefix of its frames, in order. */
export interface Route {
  readonly number: number
  readonly relay: LinkState
  /** Number of frames that were sent, or received. */
  sequence: number
}

/** What this node knows of its link to one other member. The two directions are independent. */
export class LinkState {
  readonly member: MemberNumber
  readonly id: NodeId
  /** The only route from which this node accepts the peer's frames. */
  inbound: Route | undefined
  /** The route on which this node sends to the peer. */
  outbound: Route | undefined
  /** The highest route number that the peer has requested. */
  lastOutbound = 0
  /** The relay that `link-broken` has named, until `link-restored`. */
  reportedRelay: LinkState | undefined
  /** Frames were relayed since the last disconnect that was reported, so they may have arrived. */
  hasRelayed = false
  /** The first relay that has answered since the last direct frame, while it goes on answering. */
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

  /** The peer has lately answered through a relay. It stays true while another relay is sought. */
  get isRelayed(): boolean {
    return this.isSilent && this.#roundsWithoutReply <= replyRounds + leaseRounds
  }

  /** The lease has ended. Frames wait until those that were relayed have arrived, so that they keep their order. */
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
