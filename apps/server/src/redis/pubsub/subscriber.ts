import { ByteWriter } from '@caskade/cluster/internal'
import type { Router } from '../../routing/router.js'
import type { LoggingNode } from '../error-replies.js'
import type { ClientMemory } from '../resp-limits.js'
import type { RespCounters } from '../statistics/resp-counters.js'
import { type Channels, type Receiver, type SubscriptionKind, subscriptionKinds } from './channels.js'

/** Maximum size of a subscriber's message buffer that is retained after it has been emptied. */
const retainedBytes = 4096
const arrayPrefix = 0x2a
const pushPrefix = 0x3e

/** Estimates the memory of a subscription. A compiled pattern needs a table for each `[`. */
export const subscriptionBytes = (kind: SubscriptionKind, name: string): number =>
  400 + name.length + (kind === 'pattern' ? 2 * name.length + 500 * name.split('[').length : 0)

/** The parts of a session that a `Subscriber` needs. */
interface SubscribedClient {
  readonly id: number
  readonly protocol: 2 | 3
  readonly closed: boolean
  readonly tracking?: { flush(): void } | undefined
  readonly link: { kill(): void; sendMessages(): void }
  readonly node: ClientMemory &
    LoggingNode & {
      readonly pubsub: { readonly channels: Channels }
      readonly monitors: { remove(reader: Receiver): void }
      readonly counters: RespCounters
      readonly router: Pick<Router, 'runtime'>
    }
}

/**
 * One connection's subscriptions, and its inbox of undelivered messages. Names are decoded as latin1.
 *
 * The first subscribe or MONITOR command creates the subscriber. Incoming messages are buffered, and the connection
 * drains them with `take`. Both subscriptions and inbox count towards the node's client memory, and a subscriber that
 * reads too slowly is disconnected.
 */
export class Subscriber {
  readonly session: SubscribedClient
  readonly names: Record<SubscriptionKind, Set<string>> = { channel: new Set(), pattern: new Set(), shard: new Set() }
  /** Estimated memory of all subscriptions. */
  namesBytes = 0
  readonly #inbox = new ByteWriter(64)

  constructor(session: SubscribedClient) {
    this.session = session
  }

  get inboxBytes(): number {
    return this.#inbox.length
  }

  /**
   * Returns the subscription count for a subscribe or unsubscribe reply. As in Redis, channels and patterns are counted
   * together.
   */
  count(kind: SubscriptionKind): number {
    const { channel, pattern, shard } = this.names
    return kind === 'shard' ? shard.size : channel.size + pattern.size
  }

  add(kind: SubscriptionKind, name: string): void {
    if (this.names[kind].has(name) || this.session.closed) return
    this.names[kind].add(name)
    this.session.node.pubsub.channels.add(kind, name, this)
    this.#countNames(subscriptionBytes(kind, name))
  }

  remove(kind: SubscriptionKind, name: string): void {
    if (!this.names[kind].delete(name)) return
    this.session.node.pubsub.channels.remove(kind, name, this)
    this.#countNames(-subscriptionBytes(kind, name))
  }

  #countNames(bytes: number): void {
    this.namesBytes += bytes
    this.session.node.clientBytes += bytes
  }

  /** Ends all subscriptions and MONITOR, and drops the undelivered messages. */
  clear(): void {
    for (const kind of subscriptionKinds) for (const name of this.names[kind]) this.remove(kind, name)
    this.session.node.monitors.remove(this)
    this.take()
  }

  close(reason: string): void {
    const { node, link, id } = this.session
    node.log('subscriber-closed', { client: id, reason })
    link.kill()
  }

  /** Queues a message, either a RESP2 array or a MONITOR line, after the invalidations of earlier writes. */
  receive(message: Uint8Array): void {
    this.session.tracking?.flush()
    this.append(message)
  }

  /** Appends a message to the inbox. Closes the connection instead if the inbox is full. */
  append(message: Uint8Array): void {
    const { node, link, protocol } = this.session
    const inbox = this.#inbox
    const { length } = inbox
    if (length >= node.limits.subscriberBytesMax) {
      node.counters.slowReadersCut++
      this.close('a subscriber reads its messages too slowly')
      return
    }
    inbox.bytes(message)
    if (protocol === 3 && message[0] === arrayPrefix) inbox.buffer[length] = pushPrefix
    if (length === 0) this.session.node.router.runtime.soon(() => link.sendMessages())
    node.clientBytes += message.length
    if (node.clientBytes > node.limits.clientsBytesMax) node.evict()
  }

  /** Empties the inbox and returns its contents. The bytes are valid until the next message arrives. */
  take(): Buffer {
    const { buffer, length } = this.#inbox
    this.#inbox.clear(retainedBytes)
    this.session.node.clientBytes -= length
    return Buffer.from(buffer.buffer, 0, length)
  }
}
