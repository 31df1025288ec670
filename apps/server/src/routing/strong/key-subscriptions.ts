import { keyName } from '../../keyspace/keys.js'
import type { LocalMember } from '../member/local-member.js'

/** Time for which a leader keeps notifying a node of writes to a key, after the node has subscribed. */
const subscriptionTtlMs = 3000
/** Interval at which a node renews a subscription. */
const renewMs = 900
/**
 * Time for which a node relies on a subscription. It is shorter than `subscriptionTtlMs`, so that a renewal has time to
 * arrive.
 */
const trustedMs = 2000

interface Subscription {
  readonly partition: number
  readonly leader: number
  readonly requestedAtMs: number
  /**
   * When `hasData` was last set or the subscription was last renewed. This object is discarded only when that time is
   * old enough. A busy queue thus keeps its `hasData` prediction even after its subscription has expired.
   */
  usedAtMs: number
  hasData: boolean
}

interface KeysMessage {
  readonly about: 'waits-for' | 'written'
  readonly node: number
  /** The keys, including any database prefix, as latin1 strings. */
  readonly keys: readonly string[]
}

/**
 * Notifies a cluster node when a key on which its clients are blocked (as in `BLPOP`) is written at the key's leader.
 * `LeaderPoller` subscribes to such keys. This class implements both the subscribing node's side and the leader's side.
 *
 * Subscriptions expire unless renewed, and notifications may be lost. Blocked clients also poll periodically, so they
 * still get their data if a leader forgets a subscription or dies.
 */
export class KeySubscriptions {
  /** Called when a subscribed key has been written. */
  onWritten: (key: string) => void = () => {}
  readonly #localMember: LocalMember | undefined
  /** Leader side: the expiry time of each subscription, by key and subscribing node. */
  readonly #subscribers = new Map<string, Map<number, number>>()
  /** Leader side: the keys written in this event loop turn, by the node to notify. */
  readonly #writtenKeys = new Map<number, Set<string>>()
  /** Subscriber side: this node's subscriptions, by key. */
  readonly #subscriptions = new Map<string, Subscription>()
  #willSweep = false

  constructor(localMember: LocalMember | undefined) {
    this.#localMember = localMember
    localMember?.peers.handlers
      .set('waits-for', ({ node, keys }: KeysMessage) => this.#addSubscriber(node, keys))
      .set('written', ({ keys }: KeysMessage) => this.#onNotification(keys))
  }

  /** Whether the node is standalone, in which case it sees all writes itself and needs no subscriptions. */
  get isLocal(): boolean {
    return this.#localMember?.isClustered !== true
  }

  /**
   * Subscribes to writes of the keys at their leaders, or renews the subscriptions that are due.
   *
   * The caller need not wait for the leaders' responses. A command that is submitted afterwards travels on the same
   * connection, so each write is either visible to that command or causes a notification. A lost connection, a full
   * send buffer or a leader change breaks this guarantee until the next renewal.
   */
  subscribe(keys: readonly string[]): void {
    const localMember = this.#localMember!
    const { topology, member } = localMember.node
    const nowMs = localMember.runtime.nowMs()
    const byLeader = new Map<number, string[]>()
    for (const key of topology === undefined ? [] : keys) {
      const subscription = this.#subscriptions.get(key)
      const partition = subscription?.partition ?? localMember.partitionOf(Buffer.from(key, 'latin1'), 0, key.length)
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
      else void localMember.peers.callNode(leader, message)
      this.#sweepLater()
    }
  }

  isSubscribed(key: string): boolean {
    const subscription = this.#subscriptions.get(key)
    if (subscription === undefined || this.#localMember!.runtime.nowMs() - subscription.requestedAtMs >= trustedMs)
      return false
    return subscription.leader === this.#leaderOf(subscription.partition)
  }

  /**
   * Predicts whether the list, sorted set or other collection at `key` has elements. The prediction is based on this
   * node's latest read or pop of the key, or on the latest write notification for it. Returns `undefined` if there is
   * no prediction.
   */
  expectsData(key: string): boolean | undefined {
    if (this.#subscriptions.get(key)?.hasData === true) return true
    return this.isSubscribed(key) ? false : undefined
  }

  /**
   * Records whether the key's collection probably has elements, for `expectsData`. Does nothing unless the key has
   * recently had a subscription.
   */
  expect(key: string, hasData: boolean): void {
    const subscription = this.#subscriptions.get(key)
    if (subscription === undefined) return
    subscription.hasData = hasData
    subscription.usedAtMs = this.#localMember!.runtime.nowMs()
  }

  #leaderOf(partition: number): number {
    return this.#localMember!.node.topology!.rows[partition]!.at(-1)!.leader
  }

  #addSubscriber(node: number, keys: readonly string[]): true {
    const untilMs = this.#localMember!.runtime.nowMs() + subscriptionTtlMs
    for (const key of keys) this.#subscribers.set(key, (this.#subscribers.get(key) ?? new Map()).set(node, untilMs))
    this.#localMember!.node.onCollection = this.#onApplied
    this.#sweepLater()
    return true
  }

  readonly #onApplied = (source: Uint8Array, start: number, end: number): void => {
    const key = keyName(source, start, end)
    for (const node of this.#subscribers.get(key)?.keys() ?? []) {
      if (this.#writtenKeys.size === 0) this.#localMember!.runtime.soon(() => this.#notify())
      this.#writtenKeys.set(node, (this.#writtenKeys.get(node) ?? new Set<string>()).add(key))
    }
  }

  #notify(): void {
    const localMember = this.#localMember!
    const { member } = localMember.node
    for (const [node, keys] of localMember.isClosed ? [] : this.#writtenKeys) {
      const message: KeysMessage = { about: 'written', node: member, keys: [...keys] }
      if (node === member) this.#onNotification(message.keys)
      else void localMember.peers.callNode(node, message)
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
    const { runtime } = this.#localMember!
    runtime.after(subscriptionTtlMs, () => {
      const nowMs = runtime.nowMs()
      this.#willSweep = false
      for (const [key, { usedAtMs }] of this.#subscriptions)
        if (nowMs - usedAtMs > trustedMs) this.#subscriptions.delete(key)
      for (const [key, nodes] of this.#subscribers) {
        for (const [node, untilMs] of nodes) if (untilMs < nowMs) nodes.delete(node)
        if (nodes.size === 0) this.#subscribers.delete(key)
      }
      if (this.#subscribers.size === 0) this.#localMember!.node.onCollection = undefined
      if (this.#subscribers.size + this.#subscriptions.size > 0) this.#sweepLater()
    })
  }
}
