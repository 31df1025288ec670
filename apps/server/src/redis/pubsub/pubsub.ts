import type { Partitions } from '../../routing/partitions.js'
import { deliverBatch, type PublishedMessage } from '../../routing/published-message-format.js'
import { Channels } from './channels.js'
import { MessageRelay } from './message-relay.js'

/** Brings messages to the subscribers of all nodes. A node knows only its own subscribers, and gets every message. */
export class PubSub {
  readonly channels = new Channels()
  /** How often another node has not confirmed a message. */
  unconfirmed = 0
  readonly #partitions: Partitions | undefined
  /** By node. */
  readonly #relays = new Map<number, MessageRelay>()

  constructor(partitions: Partitions | undefined) {
    this.#partitions = partitions
  }

  /** Takes a batch of messages that were published at another node, and answers it. */
  readonly deliver = (batch: Uint8Array): Uint8Array => deliverBatch(batch, (message) => this.channels.deliver(message))

  /** Too many messages wait for another node. */
  get isFull(): boolean {
    for (const relay of this.#relays.values()) if (relay.isFull) return true
    return false
  }

  /**
   * Returns the number of receivers at this node. `done` gets the number at all nodes, when each has confirmed the message
   * or is given up.
   */
  publish(message: PublishedMessage, done?: (receivers: number) => void): number {
    const localCount = this.channels.deliver(message)
    const aliveNodes = this.#partitions?.livingOthers ?? []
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
    // A node that is considered dead may only be slow. It gets the message, but nobody waits for it.
    for (const node of this.#partitions?.node.strong?.others ?? [])
      this.#relayTo(node).send(message, aliveNodes.includes(node) ? confirm : countUnconfirmed)
    return localCount
  }

  #relayTo(node: number): MessageRelay {
    let relay = this.#relays.get(node)
    if (relay === undefined) {
      const partitions = this.#partitions!
      relay = new MessageRelay((batch) => partitions.node.ask(node, batch, partitions.requestTimeoutMs))
      this.#relays.set(node, relay)
    }
    return relay
  }
}
