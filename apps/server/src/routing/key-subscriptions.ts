import { keyName } from '../keyspace/keys.js'
import type { Partitions } from './partitions.js'

/** A leader tells a node of writes to a key for so long after the node has asked for it. */
const subscriptionTtlMs = 3000
/** The node asks again after so long. */
const renewMs = 900
/** The node relies on a subscription for so long, which leaves a renewal time to arrive. */
const trustedMs = 2000

interface Subscription {
  readonly partition: number
  readonly leader: number
  readonly requestedAtMs: number
  /** The prediction for a busy queue outlasts its subscription. */
  usedAtMs: number
  hasData: boolean
}

interface KeysMessage {
  readonly about: 'waits-for' | 'written'
  readonly node: number
  /** As stored, in latin1. */
  readonly keys: readonly string[]
}

/**
 * In a cluster: lets a node hear when a collection is written that its clients wait for. These are only hints. Whoever waits
 * also looks again from time to time, so a leader that forgets them, or dies, loses nothing.
 */
export class KeySubscriptions {
  /** Called with a key of `subscribe`. */
  onWritten: (key: string) => void = () => {}
  readonly #partitions: Partitions | undefined
  /** At a leader, by key and node: until when. */
  readonly #subscribers = new Map<string, Map<number, number>>()
  /** At a leader, by node: the keys that were written in this turn. */
  readonly #writtenKeys = new Map<number, Set<string>>()
  /** At the node of the clients, by key. */
  readonly #subscriptions = new Map<string, Subscription>()
  #willSweep = false

  constructor(partitions: Partitions | undefined) {
    this.#partitions = partitions
    partitions?.requestHandlers
      .set('waits-for', ({ node, keys }: KeysMessage) => this.#addSubscriber(node, keys))
      .set('written', ({ keys }: KeysMessage) => this.#onNotification(keys))
  }

  /** The node is alone, so it sees all writes itself. */
  get isLocal(): boolean {
    return this.#partitions?.isClustered !== true
  }

  /**
   * Subscribes to writes of the keys, or renews that if it is due. There is no need to wait for the leaders' answers: a command
   * that is submitted afterwards follows on the same connection, so each write is either seen by it or notified. A lost connection,
   * a full outbox or a new leader breaks this until the next renewal.
   */
  subscribe(keys: readonly string[]): void {
    const partitions = this.#partitions!
    const { topology, member } = partitions.node
    const nowMs = partitions.runtime.nowMs()
    const byLeader = new Map<number, string[]>()
    for (const key of topology === undefined ? [] : keys) {
      const subscription = this.#subscriptions.get(key)
      const partition = subscription?.partition ?? partitions.of(Buffer.from(key, 'latin1'), 0, key.length)
      const leader = this.#leaderOf(partition)
      if (subscription?.leader === leader && nowMs - subscription.requestedAtMs < renewMs) continue
      const hasData = subscription?.hasData ?? false
      this.#subscriptions.set(key, { partition, leader, requestedAtMs: nowMs, usedAtMs: nowMs, hasData })
      if (!byLeader.has(leader)) byLeader.set(leader, [])
      byLeader.get(leader)!.push(key)
    }
    for (const [leader, keys] of byLeader) {
      const message: KeysMessage = { about: 'waits-for', node: member, keys }
      if (leader === member) this.#addSubscriber(member, keys)
      else void partitions.callNode(leader, message)
      this.#sweepLater()
    }
  }

  isSubscribed(key: string): boolean {
    const subscription = this.#subscriptions.get(key)
    if (subscription === undefined || this.#partitions!.runtime.nowMs() - subscription.requestedAtMs >= trustedMs)
      return false
    return subscription.leader === this.#leaderOf(subscription.partition)
  }

  /** A prediction from the latest read, pop or notification of the key. `undefined`: there is none. */
  expectsData(key: string): boolean | undefined {
    if (this.#subscriptions.get(key)?.hasData === true) return true
    return this.isSubscribed(key) ? false : undefined
  }

  /** Sets that prediction. It is kept only for keys that have had a subscription. */
  expect(key: string, hasData: boolean): void {
    const subscription = this.#subscriptions.get(key)
    if (subscription === undefined) return
    subscription.hasData = hasData
    subscription.usedAtMs = this.#partitions!.runtime.nowMs()
  }

  #leaderOf(partition: number): number {
    return this.#partitions!.node.topology!.rows[partition]!.at(-1)!.leader
  }

  #addSubscriber(node: number, keys: readonly string[]): true {
    const untilMs = this.#partitions!.runtime.nowMs() + subscriptionTtlMs
    for (const key of keys) this.#subscribers.set(key, (this.#subscribers.get(key) ?? new Map()).set(node, untilMs))
    this.#partitions!.node.onCollection = this.#onApplied
    this.#sweepLater()
    return true
  }

  readonly #onApplied = (source: Uint8Array, start: number, end: number): void => {
    const key = keyName(source, start, end)
    for (const node of this.#subscribers.get(key)?.keys() ?? []) {
      if (this.#writtenKeys.size === 0) this.#partitions!.runtime.soon(() => this.#notify())
      this.#writtenKeys.set(node, (this.#writtenKeys.get(node) ?? new Set<string>()).add(key))
    }
  }

  #notify(): void {
    const partitions = this.#partitions!
    const { member } = partitions.node
    for (const [node, keys] of partitions.isClosed ? [] : this.#writtenKeys) {
      const message: KeysMessage = { about: 'written', node: member, keys: [...keys] }
      if (node === member) this.#onNotification(message.keys)
      else void partitions.callNode(node, message)
    }
    this.#writtenKeys.clear()
  }

  #onNotification(keys: readonly string[]): true {
    for (const key of keys) {
      this.expect(key, true)
      this.onWritten(key)
    }
    return true
  }

  #sweepLater(): void {
    if (this.#willSweep) return
    this.#willSweep = true
    const { runtime } = this.#partitions!
    runtime.after(subscriptionTtlMs, () => {
      const nowMs = runtime.nowMs()
      this.#willSweep = false
      for (const [key, { usedAtMs }] of this.#subscriptions)
        if (nowMs - usedAtMs > trustedMs) this.#subscriptions.delete(key)
      for (const [key, nodes] of this.#subscribers) {
        for (const [node, untilMs] of nodes) if (untilMs < nowMs) nodes.delete(node)
        if (nodes.size === 0) this.#subscribers.delete(key)
      }
      if (this.#subscribers.size === 0) this.#partitions!.node.onCollection = undefined
      if (this.#subscribers.size + this.#subscriptions.size > 0) this.#sweepLater()
    })
  }
}
