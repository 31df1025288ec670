import type { MemberNumber, NodeId } from '../port/identity.js'
import type { Liveness, Verdict } from '../port/liveness.js'
import { PeerQueue } from '../wire/outbox.js'
import type { RoutingTable } from './route.js'

/** A replica with more unanswered writes gets no further ones, but hints, until it has caught up. */
const unansweredMax = 4096

/** Another member: its queue of messages, and how fast it answers. */
export class Peer {
  readonly member: MemberNumber
  readonly queue: PeerQueue
  /** Smoothed response time in milliseconds. Unanswered requests raise it. */
  scoreMs = 0
  /** Replicated writes that it has not answered. */
  unanswered = 0

  constructor(member: MemberNumber, queue: PeerQueue) {
    this.member = member
    this.queue = queue
  }

  answered(ms: number): void {
    this.scoreMs += (ms - this.scoreMs) / 16
  }

  /** It has not answered for `ms` milliseconds. This counts as a response time of four times as long. */
  silent(ms: number): void {
    const guess = 4 * ms
    if (guess > this.scoreMs) this.scoreMs += (guess - this.scoreMs) / 4
  }

  /** It has too many unanswered writes. */
  get isOverloaded(): boolean {
    return this.unanswered >= unansweredMax
  }
}

/** The other members. A queue belongs to a node id, and is kept when the node gets a new member number. */
export class Peers {
  /** Indexed by member number. These are small, because they are assigned consecutively. */
  readonly #peers: (Peer | undefined)[] = []
  readonly #queues = new Map<NodeId, PeerQueue>()
  readonly #liveness: Liveness
  #decayAtMs = 0
  /**
   * The highest frame number that was used for any removed node. If such a node returns, its new queue continues after
   * it, because receivers accept each frame number only once.
   */
  #numbered = 0

  constructor(liveness: Liveness) {
    this.#liveness = liveness
  }

  /** Takes over the members of a new topology, and forgets removed ones. */
  adopt(routes: RoutingTable): void {
    for (const { number, id, state } of routes.topology.members)
      if (state === 'removed') this.#peers[number] = undefined
      else this.#peers[number] ??= new Peer(number, this.queueOf(id))
    for (const [id, queue] of this.#queues)
      if (routes.memberOf(id) === undefined) {
        this.#queues.delete(id)
        this.#numbered = Math.max(this.#numbered, queue.number)
      }
  }

  of(member: MemberNumber): Peer | undefined {
    return this.#peers[member]
  }

  /** The queue of a node, which need not be a member. */
  queueOf(id: NodeId): PeerQueue {
    let queue = this.#queues.get(id)
    if (queue === undefined) {
      queue = new PeerQueue(id)
      queue.number = this.#numbered
      this.#queues.set(id, queue)
    }
    return queue
  }

  verdict(peer: Peer): Verdict {
    return this.#liveness.of(peer.queue.id)
  }

  /**
   * The node with the lowest rank is asked first: nodes that are alive by response time, then suspects, then dead ones,
   * because a verdict may be wrong.
   */
  rank(peer: Peer): number {
    const verdict = this.verdict(peer)
    const penalty = verdict === 'alive' ? 0 : verdict === 'suspect' ? 1e6 : 1e9
    return penalty + (peer.isOverloaded ? 1e5 : 0) + peer.scoreMs
  }

  /** Reduces bad scores once a second, so that a peer that was slow or unreachable is tried again. */
  fade(nowMs: number): void {
    if (nowMs < this.#decayAtMs) return
    this.#decayAtMs = nowMs + 1000
    for (const peer of this.#peers) {
      if (peer === undefined) continue
      peer.scoreMs *= 0.75
      peer.unanswered >>>= 1
    }
  }
}
