import type { LocalMember } from '../../routing/member/local-member.js'
import { deliverBatch, type PublishedMessage } from '../../routing/member/published-message-format.js'
import { Channels } from './channels.js'
import { MessageRelay } from './message-relay.js'

/**
 * Delivers published messages to the subscribers of all nodes. Owns this node's subscription index, and one
 * `MessageRelay` per peer.
 *
 * PUBLISH, SPUBLISH and keyspace notifications call `publish`, and batches from peers arrive through `deliver`. A node
 * knows only its own subscribers, so every message goes to every node. Delivery is at most once.
 */
export class PubSub {
  readonly channels = new Channels()
  /** Number of times that a published message was forwarded to another node, and that node did not acknowledge it. */
  unconfirmed = 0
  readonly #localMember: LocalMember | undefined
  /** The relay to each peer, by node number. */
  readonly #relays = new Map<number, MessageRelay>()

  constructor(localMember: LocalMember | undefined) {
    this.#localMember = localMember
  }

  /** Delivers a batch of messages published on another node, and returns the encoded receiver counts. */
  readonly deliver = (batch: Uint8Array): Uint8Array => deliverBatch(batch, (message) => this.channels.deliver(message))

  /** Whether the message queue for any peer is full. */
  get isFull(): boolean {
    for (const relay of this.#relays.values()) if (relay.isFull) return true
    return false
  }

  /**
   * Publishes a message on all nodes, and returns the number of local receivers. Calls `done` with the cluster-wide
   * count once every live peer has confirmed the message or failed to.
   */
  publish(message: PublishedMessage, done?: (receivers: number) => void): number {
    const localCount = this.channels.deliver(message)
    const aliveNodes = this.#localMember?.livingOthers ?? []
    let receivers = localCount
    let missing = aliveNodes.length
    const countUnconfirmed = (remoteCount: number | undefined) => {
      if (remoteCount === undefined) this.unconfirmed++
    }
    const confirm = (remoteCount: number | undefined) => {
      countUnconfirmed(remoteCount)
      receivers += remoteCount ?? 0
      if (--missing === 0) done?.(receivers)
    }
    if (missing === 0) done?.(receivers)
    // A node that is considered dead may only be slow. Send it the message too, but do not wait for its confirmation.
    for (const node of this.#localMember?.node.strong?.others ?? [])
      this.#relayTo(node).send(message, aliveNodes.includes(node) ? confirm : countUnconfirmed)
    return localCount
  }

  #relayTo(node: number): MessageRelay {
    let relay = this.#relays.get(node)
    if (relay === undefined) {
      const localMember = this.#localMember!
      relay = new MessageRelay((batch) => localMember.node.ask(node, batch, localMember.timeouts.requestTimeoutMs))
      this.#relays.set(node, relay)
    }
    return relay
  }
}
