import type { NodeId } from '../port/identity.js'
import type { GossipUpdate } from './gossip-update.js'
import { updateBytes } from './membership-format.js'

/**
 * Returns how often each update is transmitted: λ log n times. It then reaches each node, except with a probability of
 * about n^-λ (SWIM, section 4.1).
 */
export const transmitLimit = (nodes: number, retransmitMult: number): number =>
  retransmitMult * Math.ceil(Math.log10(nodes + 1))

interface QueuedBroadcast {
  update: GossipUpdate
  sent: number
}

/**
 * Gossip updates waiting to be broadcast, at most one per node. The least transmitted updates go first, as in
 * memberlist's `TransmitLimitedQueue`.
 */
export class BroadcastQueue {
  readonly #broadcasts = new Map<NodeId, QueuedBroadcast>()

  get isEmpty(): boolean {
    return this.#broadcasts.size === 0
  }

  /** Queues an update, replacing any queued update about the same node. */
  add(update: GossipUpdate): void {
    this.#broadcasts.set(update.id, { update, sent: 0 })
  }

  forget(id: NodeId): void {
    this.#broadcasts.delete(id)
  }

  /** Returns as many updates as fit into `bytesMax`. An update leaves the queue after `limit` transmissions. */
  take(bytesMax: number, limit: number): GossipUpdate[] {
    const updates: GossipUpdate[] = []
    let bytes = 0
    for (const entry of [...this.#broadcasts.values()].sort((a, b) => a.sent - b.sent)) {
      const size = updateBytes(entry.update)
      if (bytes + size > bytesMax) continue
      bytes += size
      updates.push(entry.update)
      if (++entry.sent >= limit) this.#broadcasts.delete(entry.update.id)
    }
    return updates
  }
}
