import type { SendCold } from '../port/cold-messages.js'
import type { MemberNumber, NodeId } from '../port/identity.js'
import type { Topology } from '../port/topology.js'
import { coordinationType, decodeKeyLost, encodeKeyLost, type KeyLostMessage } from './coordination-format.js'

/**
 * One round of asking all members whether they also find no usable topology in etcd. If all confirm, no member has a
 * newer topology or uses another etcd, so this node may restore its own topology to etcd. A majority is not enough,
 * because the latest topology change may be known to just one node.
 */
export class KeyLossPoll {
  readonly #request: KeyLostMessage
  readonly #send: SendCold
  readonly #unconfirmed = new Map<NodeId, MemberNumber>()

  /** Sends the requests immediately. `round` is a random 32-bit id that the responses echo. */
  constructor(topology: Topology, etcd: string, round: number, self: NodeId, send: SendCold) {
    this.#request = { round, epoch: topology.epoch, etcd }
    this.#send = send
    for (const { id, number, state } of topology.members)
      if (id !== self && state !== 'removed') this.#unconfirmed.set(id, number)
    for (const id of this.#unconfirmed.keys()) send(id, coordinationType.keyLost, encodeKeyLost(this.#request), false)
  }

  /** The members that have not yet confirmed that they find no usable topology in etcd either. */
  get unconfirmed(): MemberNumber[] {
    return [...this.#unconfirmed.values()]
  }

  receive(from: NodeId, type: number, body: Uint8Array): void {
    const message = decodeKeyLost(body)
    const { round, epoch, etcd } = this.#request
    if (message.epoch !== epoch || message.etcd !== etcd) return
    if (type === coordinationType.keyLost) this.#send(from, coordinationType.keyLostToo, encodeKeyLost(message), false)
    else if (message.round === round) this.#unconfirmed.delete(from)
  }
}
