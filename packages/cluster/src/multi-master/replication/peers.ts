import type { MemberNumber, NodeId } from '../../port/identity.js'
import type { Liveness, Verdict } from '../../port/liveness.js'
import { PeerQueue } from '../../wire/outbox.js'
import { LongRecords } from './long-records.js'
import type { RoutingTable } from './route.js'

/** Another member, with its outgoing message queue and its observed latency and responsiveness. */
export class Peer {
  readonly member: MemberNumber
  readonly queue: PeerQueue
  /** The long records on their way to the peer, in this node's requests and in its replies. */
  readonly longRequests = new LongRecords()
  readonly longReplies = new LongRecords()
  /** Moving average of the peer's read latency, in milliseconds. */
  latencyMs = 0
  /**
   * Whether the peer has disconnected or stopped replying. This is known seconds before the failure detector suspects
   * it. Requests prefer other replicas until it replies again.
   */
  isUnresponsive = false
  #repliedAtMs = Number.NEGATIVE_INFINITY

  constructor(member: MemberNumber, queue: PeerQueue) {
    this.member = member
    this.queue = queue
  }

  onReply(nowMs: number): void {
    this.#repliedAtMs = nowMs
    this.isUnresponsive = false
  }

  /**
   * Marks the peer as unresponsive after a request timed out, unless it has replied to anything since that request was
   * sent.
   */
  onTimeout(sentAtMs: number): void {
    if (this.#repliedAtMs <= sentAtMs) this.isUnresponsive = true
  }

  recordLatency(ms: number): void {
    this.latencyMs += (ms - this.latencyMs) / 8
  }

  /** Records that a read has been hedged after waiting this long for the peer, so that later reads prefer others. */
  onLate(waitedMs: number): void {
    this.recordLatency(4 * waitedMs)
  }
}

/**
 * The table of the other members, which combines failure detector verdicts with their observed responsiveness. A
 * message queue belongs to a node id, and is kept when the node gets a new member number.
 */
export class Peers {
  /** The peers, indexed by member number. Member numbers are small, because they are assigned consecutively. */
  readonly all: (Peer | undefined)[] = []
  readonly #queues = new Map<NodeId, PeerQueue>()
  readonly #liveness: Liveness

  constructor(liveness: Liveness) {
    this.#liveness = liveness
  }

  /**
   * Updates the peers from a new topology. Drops members that were removed, or whose node has rejoined as a new member.
   */
  adopt(routes: RoutingTable): void {
    for (const { number, id } of routes.topology.members)
      if (routes.memberOf(id)?.number !== number) this.all[number] = undefined
      else this.all[number] ??= new Peer(number, this.queueOf(id))
    for (const id of this.#queues.keys()) if (routes.memberOf(id) === undefined) this.#queues.delete(id)
  }

  of(member: MemberNumber): Peer | undefined {
    return this.all[member]
  }

  /** Returns the message queue of a node, creating it if necessary. The node need not be a member. */
  queueOf(id: NodeId): PeerQueue {
    let queue = this.#queues.get(id)
    if (queue === undefined) {
      queue = new PeerQueue(id)
      this.#queues.set(id, queue)
    }
    return queue
  }

  verdict(peer: Peer): Verdict {
    return this.#liveness.of(peer.queue.id)
  }

  /**
   * Whether a reply from the peer can be ruled out. A slow peer still counts as reachable, because it sends heartbeats.
   * So does a peer that is shutting down cleanly, because it still replies.
   */
  isUnreachable(peer: Peer): boolean {
    const verdict = this.verdict(peer)
    return verdict === 'dead' || (verdict !== 'left' && this.#liveness.isUnreachable?.(peer.member) === true)
  }

  /**
   * Returns the index of the best member to read from, among those in the mask: the one with the lowest latency. Members
   * considered dead come last but are not skipped, because the failure detector may be wrong.
   */
  bestOf(members: readonly MemberNumber[], mask: number): number {
    let best = -1
    let bestRank = Number.POSITIVE_INFINITY
    for (let i = 0; i < members.length; i++) {
      if (!(mask & (1 << i))) continue
      const rank = this.suspicionOf(members[i]!) * 1e6 + (this.of(members[i]!)?.latencyMs ?? 0)
      if (rank >= bestRank) continue
      best = i
      bestRank = rank
    }
    return best
  }

  /** Returns the member's `suspicion` level. The higher the level, the less likely a reply. */
  suspicionOf(member: MemberNumber): number {
    const peer = this.all[member]
    if (peer === undefined) return suspicion.dead
    const verdict = this.verdict(peer)
    if (verdict === 'alive') return peer.isUnresponsive ? suspicion.unresponsive : suspicion.none
    return verdict === 'suspect' ? suspicion.unresponsive : suspicion.dead
  }
}

export const suspicion = { none: 0, unresponsive: 1, dead: 2 } as const
