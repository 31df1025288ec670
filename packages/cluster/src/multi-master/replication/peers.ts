import type { MemberNumber, NodeId } from '../../port/identity.js'
import type { Liveness, Verdict } from '../../port/liveness.js'
import { PeerQueue } from '../../wire/outbox.js'
import type { RoutingTable } from './route.js'

/** Another member: its queue of messages, and how it answers. */
export class Peer {
  readonly member: MemberNumber
  readonly queue: PeerQueue
  /** Smoothed time of its answers to reads, in milliseconds. */
  scoreMs = 0
  /**
   * Its connection has ended, or it has stopped replying. This is known seconds before membership suspects it. Others
   * are asked first until it replies again.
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

  /** The reply to a request is overdue. If it has replied to others since, it is only slow. */
  onTimeout(sentAtMs: number): void {
    if (this.#repliedAtMs <= sentAtMs) this.isUnresponsive = true
  }

  recordLatency(ms: number): void {
    this.scoreMs += (ms - this.scoreMs) / 8
  }
}

/** The other members. A queue belongs to a node id, and is kept when the node gets a new member number. */
export class Peers {
  /** Indexed by member number. These are small, because they are assigned consecutively. */
  readonly all: (Peer | undefined)[] = []
  readonly #queues = new Map<NodeId, PeerQueue>()
  readonly #liveness: Liveness

  constructor(liveness: Liveness) {
    this.#liveness = liveness
  }

  /** Takes over the members of a new topology, and forgets those that are removed or whose node is a new member now. */
  adopt(routes: RoutingTable): void {
    for (const { number, id } of routes.topology.members)
      if (routes.memberOf(id)?.number !== number) this.all[number] = undefined
      else this.all[number] ??= new Peer(number, this.queueOf(id))
    for (const id of this.#queues.keys()) if (routes.memberOf(id) === undefined) this.#queues.delete(id)
  }

  of(member: MemberNumber): Peer | undefined {
    return this.all[member]
  }

  /** The queue of a node, which need not be a member. */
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

  /** Whether no reply is to be expected. A slow peer still sends heartbeats, and one that stops cleanly still answers. */
  isUnreachable(peer: Peer): boolean {
    const verdict = this.verdict(peer)
    return verdict === 'dead' || (verdict !== 'left' && this.#liveness.isUnreachable?.(peer.member) === true)
  }

  /** How unlikely a reply of the member is. */
  suspicionOf(member: MemberNumber): number {
    const peer = this.all[member]
    if (peer === undefined) return suspicion.dead
    const verdict = this.verdict(peer)
    if (verdict === 'alive') return peer.isUnresponsive ? suspicion.unresponsive : suspicion.none
    return verdict === 'suspect' ? suspicion.unresponsive : suspicion.dead
  }
}

export const suspicion = { none: 0, unresponsive: 1, dead: 2 } as const
