import type { Cancel, Runtime } from '@caskade/engine/internal'
import type { SlotMap, SlotNode } from '../../routing/member/slot-map.js'
import { switchChannel } from '../pubsub/channels.js'
import { addressForClient, type SentinelView } from './sentinel-replies.js'

export const downChannel = '+sdown'
const refreshEveryMs = 100
/**
 * Maximum age of a master change that is replayed to a new subscriber. node-redis queries the master before it
 * subscribes, and could miss a change in between.
 */
const recentMs = 1000
/**
 * Delay before `+switch-master` is published. When its master is killed, ioredis looks up the new one, and it closes
 * permanently if it receives `+switch-master` during that lookup. By the end of the delay, it has found the new master
 * and closed the subscription.
 */
const switchDelayMs = 1000

/** A connection that has subscribed to Sentinel events. */
export interface SentinelListener {
  readonly isTls: boolean
  /** The HOST:PORT at which the client reached this node. */
  readonly localAddress: string
  /** Whether the connection is still subscribed. Once this is false, the listener is dropped. */
  readonly isListening: boolean
  /** Sends the message if a subscription matches the channel. */
  notify(channel: string, text: string): void
}

export interface SentinelSources {
  readonly runtime: Pick<Runtime, 'after' | 'nowMs'>
  slotMap(isTls: boolean): SlotMap
  /** Returns false if this node is isolated from its cluster or has lost its data. */
  canServe(): boolean
  /** Asks the peers whether this node is connected now. `canServe` notices an isolation only seconds later. */
  reachesQuorum(): Promise<boolean>
}

interface MasterHistory {
  current: SlotNode | undefined
  /** The master named in the latest `+switch-master` message. */
  announced: SlotNode
  change?: { readonly from: SlotNode; readonly atMs: number }
}

/**
 * Chooses the node to report as master to Redis Sentinel clients, and notifies this node's subscribers when that choice
 * changes. The Redis port and the Sentinel port call `refresh` for each query, and `listen` for each subscription.
 *
 * Any node would do as master, since each serves all keys. The leader of partition 0 is chosen because it leads all
 * keys if there is only one partition.
 */
export class Sentinel {
  readonly name: string
  readonly #sources: SentinelSources
  /** The master's history, kept separately for TLS (`true`) and plain clients. */
  readonly #histories = new Map<boolean, MasterHistory>()
  /** The listeners, by connection. */
  readonly #listeners = new Map<object, SentinelListener>()
  #cancelRefresh: Cancel | undefined

  constructor(name: string, sources: SentinelSources) {
    this.name = name
    this.#sources = sources
  }

  /**
   * Returns the master and nodes to report to TLS or plain clients. If the master has changed, notifies the subscribers
   * among those clients.
   */
  refresh(isTls: boolean): SentinelView {
    const { slotMap, canServe, runtime } = this.#sources
    const map = slotMap(isTls)
    const leader = map.byPartition[0]!
    const master = canServe() ? leader : undefined
    const history = this.#histories.getOrInsertComputed(isTls, () => ({ current: master, announced: leader }))
    const former = history.current
    history.current = master
    if (former?.number !== master?.number) {
      history.change = { from: former ?? history.announced, atMs: runtime.nowMs() }
      const listeners = [...this.#listeners.values()].filter((each) => each.isTls === isTls)
      for (const listener of listeners) this.#notifyDown(listener, history.change.from)
      if (master !== undefined) this.#announceLater(isTls, master, listeners)
    }
    return { ...map, name: this.name, master }
  }

  /** Registers a connection for events. Call this after each new subscription that matches a Sentinel event. */
  listen(connection: object, listener: SentinelListener, matchesDown: boolean): void {
    this.refresh(listener.isTls)
    this.#listeners.set(connection, listener)
    const { change } = this.#histories.get(listener.isTls)!
    if (matchesDown && change !== undefined && this.#sources.runtime.nowMs() - change.atMs <= recentMs)
      this.#notifyDown(listener, change.from)
    this.#scheduleRefresh()
  }

  stop(): void {
    this.#cancelRefresh?.()
    this.#listeners.clear()
  }

  /** Schedules the next check for a master change. The timer runs only while there are listeners. */
  #scheduleRefresh(): void {
    this.#cancelRefresh ??= this.#sources.runtime.after(refreshEveryMs, () => {
      this.#cancelRefresh = undefined
      for (const [connection, { isListening }] of this.#listeners) if (!isListening) this.#listeners.delete(connection)
      if (this.#listeners.size === 0) return
      for (const isTls of this.#histories.keys()) this.refresh(isTls)
      this.#scheduleRefresh()
    })
  }

  /**
   * Publishes `+switch-master` after a delay, provided that `to` is still the master then, and that this node does not
   * take the old one for dead because it is isolated itself. A wrong message would mislead Jedis, which follows the last
   * message from any Sentinel without querying again.
   */
  #announceLater(isTls: boolean, to: SlotNode, listeners: readonly SentinelListener[]): void {
    const history = this.#histories.get(isTls)!
    if (listeners.length === 0) {
      history.announced = to
      return
    }
    this.#sources.runtime.after(switchDelayMs, async () => {
      const isIsolated = !(await this.#sources.reachesQuorum())
      if (this.#listeners.size > 0) this.refresh(isTls)
      const from = history.announced
      if (history.current?.number !== to.number || from.number === to.number) return
      if (isIsolated && this.#listeners.size > 0) return this.#announceLater(isTls, to, listeners)
      history.announced = to
      for (const each of listeners)
        each.notify(switchChannel, `${this.name} ${addressFor(each, from)} ${addressFor(each, to)}`)
    })
  }

  #notifyDown(listener: SentinelListener, former: SlotNode): void {
    listener.notify(downChannel, `master ${this.name} ${addressFor(listener, former)}`)
  }
}

function addressFor({ localAddress }: SentinelListener, { addresses }: SlotNode): string {
  const { host, port } = addressForClient(localAddress, addresses.resp)
  return `${host} ${port}`
}
