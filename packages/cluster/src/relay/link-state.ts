import type { MemberNumber, NodeId } from '../port/identity.js'

/*
 * Times in this file are counted in timer rounds of `Relay` (500 ms each), so a pause of this process counts as at most
 * one round.
 */

/**
 * Number of 500 ms rounds without a direct frame from a peer after which this node looks for a member to relay its
 * frames. Health pings arrive every two rounds.
 */
const silentRounds = 3
/** A relay is abandoned after this many 500 ms timer rounds in which no reply from the peer has come through it. */
const replyRounds = 2
/** Number of 500 ms rounds for which a peer's request to send through a relay stays valid. */
const leaseRounds = 4

/**
 * A one-way path to or from a peer through a third member (the relay). Like a TCP connection, it delivers a prefix of
 * its frames, in order.
 */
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
  /**
   * The relayed path on which this node receives the peer's frames, if any. Frames from any other relayed path are
   * dropped.
   */
  inbound: Route | undefined
  /** The relayed path on which this node sends to the peer, or `undefined` while it sends directly. */
  outbound: Route | undefined
  /**
   * The id (`Route.number`) of the newest relayed path on which the peer has asked this node to send. Requests for
   * older paths are refused.
   */
  lastOutbound = 0
  /** The relaying member named in the last `link-broken` event. Cleared when `link-restored` is reported. */
  reportedRelay: LinkState | undefined
  /**
   * Whether this node has sent the peer frames through a relay since the last reported disconnect. If so, the next
   * disconnect must report that frames may have reached the peer.
   */
  hasRelayed = false
  /**
   * The member that currently relays the peer's replies: the first one to deliver a reply after the direct link fell
   * silent. Cleared when the replies stop or a direct frame arrives.
   */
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
   * Whether the direct link to the peer is silent, but the peer has recently replied through another member (a relay).
   * Stays true for a while after that relay fails, while a replacement is sought.
   */
  get isRelayed(): boolean {
    return this.isSilent && this.#roundsWithoutReply <= replyRounds + leaseRounds
  }

  /**
   * Whether this node is switching from a relay back to the direct link, because the peer has stopped asking for
   * relayed frames. New frames then wait until the relayed ones have arrived, so that they cannot overtake them.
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
