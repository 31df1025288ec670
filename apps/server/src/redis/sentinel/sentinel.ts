import type { Cancel, Runtime } from '@caskade/engine/internal'
import type { SlotMap, SlotNode } from '../../routing/slot-map.js'
import { switchChannel } from '../pubsub/channels.js'
import { addressForClient, type SentinelView } from './sentinel-replies.js'

export const downChannel = '+sdown'
const refreshEveryMs = 100
/** node-redis asks first and subscribes then. So a new subscriber is told of a change that is at most so old. */
const recentMs = 1000
/**
 * ioredis ends for good if it hears of a switch while it asks for the master, which it does when its node has been killed.
 * After this time it has found the new master, and has closed the subscription that would get the message.
 */
const switchDelayMs = 1000

/** A connection that has subscribed to events of the Sentinel. */
export interface SentinelListener {
  readonly isTls: boolean
  /** HOST:PORT at which it has reached this node. */
  readonly localAddress: string
  /** Once this is false, the listener is dropped. */
  readonly isListening: boolean
  /** Sends the message if a subscription matches the channel. */
  notify(channel: string, text: string): void
}

export interface SentinelSources {
  readonly runtime: Pick<Runtime, 'after' | 'nowMs'>
  slotMap(isTls: boolean): SlotMap
  /** False: this node is cut off, or has lost its data. */
  canServe(): boolean
}

interface MasterHistory {
  current: SlotNode | undefined
  /** The target of the latest `+switch-master`. */
  announced: SlotNode
  change?: { readonly from: SlotNode; readonly atMs: number }
}

/**
 * Names a node as the master for clients of Redis Sentinel, and tells this node's subscribers when that changes. Any node
 * would do, since each serves all keys. The leader of partition 0 is the one that leads all keys if there is one partition.
 */
export class Sentinel {
  readonly name: string
  readonly #sources: SentinelSources
  /** By whether the clients use TLS. */
  readonly #histories = new Map<boolean, MasterHistory>()
  /** By connection. */
  readonly #listeners = new Map<object, SentinelListener>()
  #cancelRefresh: Cancel | undefined

  constructor(name: string, sources: SentinelSources) {
    this.name = name
    this.#sources = sources
  }

  /** The view for clients with or without TLS. If the master has changed, their subscribers are told. */
  refresh(isTls: boolean): SentinelView {
    const { slotMap, canServe, runtime } = this.#sources
    const map = slotMap(isTls)
    const leader = map.byPartition[0]!
    const master = canServe() ? leader : undefined
    const history = this.#histories.get(isTls) ?? { current: master, announced: leader }
    this.#histories.set(isTls, history)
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

  /** Call it after each new subscription that matches an event. */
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

  /** The timer runs only while somebody listens. */
  #scheduleRefresh(): void {
    this.#cancelRefresh ??= this.#sources.runtime.after(refreshEveryMs, () => {
      this.#cancelRefresh = undefined
      for (const [connection, { isListening }] of this.#listeners) if (!isListening) this.#listeners.delete(connection)
      if (this.#listeners.size === 0) return
      for (const isTls of this.#histories.keys()) this.refresh(isTls)
      this.#scheduleRefresh()
    })
  }

  /** Jedis follows the last message of any Sentinel without asking again, so `to` must still be the master when it is sent. */
  #announceLater(isTls: boolean, to: SlotNode, listeners: readonly SentinelListener[]): void {
    const history = this.#histories.get(isTls)!
    if (listeners.length === 0) {
      history.announced = to
      return
    }
    this.#sources.runtime.after(switchDelayMs, () => {
      if (this.#listeners.size > 0) this.refresh(isTls)
      const from = history.announced
      if (history.current?.number !== to.number || from.number === to.number) return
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
