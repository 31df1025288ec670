import type { NodeId } from '../port/identity.js'
import { rumourBytes } from './membership-format.js'
import type { Rumour } from './rumour.js'

/**
 * λ log n: after this many transmissions each node has received a rumour, except with a probability of about n^-λ
 * (SWIM, section 4.1).
 */
export const transmitLimit = (nodes: number, retransmitMult: number): number =>
  retransmitMult * Math.ceil(Math.log10(nodes + 1))

interface Waiting {
  rumour: Rumour
  sent: number
}

/** Rumours to send: one per node, those sent least often first. */
export class RumourQueue {
  readonly #waiting = new Map<NodeId, Waiting>()

  get isEmpty(): boolean {
    return this.#waiting.size === 0
  }

  /** Replaces an older rumour about the same node. */
  add(rumour: Rumour): void {
    this.#waiting.set(rumour.id, { rumour, sent: 0 })
  }

  forget(id: NodeId): void {
    this.#waiting.delete(id)
  }

  /** Takes as many as fit into `bytesMax`. Each is dropped after `limit` transmissions. */
  take(bytesMax: number, limit: number): Rumour[] {
    const taken: Rumour[] = []
    let bytes = 0
    for (const entry of [...this.#waiting.values()].sort((a, b) => a.sent - b.sent)) {
      const size = rumourBytes(entry.rumour)
      if (bytes + size > bytesMax) continue
      bytes += size
      taken.push(entry.rumour)
      if (++entry.sent >= limit) this.#waiting.delete(entry.rumour.id)
    }
    return taken
  }
}
