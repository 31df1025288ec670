import type { NodeId } from '../port/identity.js'
import type { GossipUpdate } from './gossip-update.js'
import { updateBytes } from './membership-format.js'

/**
 * λ log n: after this many transmissions each node has received a rumour, except with a probability of about n^-λ
 * (SWIM, section 4.1).
 */
export const transmitLimit = (nodes: number, retransmitMult: number): number =>
  retransmitMult * Math.ceil(Math.log10(nodes + 1))

interface QueuedBroadcast {
  update: GossipUpdate
  sent: number
}

/** Rumours to send: one per node, those sent least often first. */
export class BroadcastQueue {
  readonly #broadcasts = new Map<NodeId, QueuedBroadcast>()

  get isEmpty(): boolean {
    return this.#broadcasts.size === 0
  }

  /** Replaces an older rumour about the same node. */
  add(update: GossipUpdate): void {
    this.#broadcasts.set(update.id, { update, sent: 0 })
  }

  forget(id: NodeId): void {
    this.#broadcasts.delete(id)
  }

  /** Takes as many as fit into `bytesMax`. Each is dropped after `limit` transmissions. */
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
