import type { Cancel } from '@caskade/engine/internal'
import type { SlotMap, SlotNode } from '../../routing/slot-map.js'
import { endpointOf } from '../cluster/slot-replies.js'
import { switchChannel } from '../pubsub/channels.js'
import type { Subscriber, SubscriptionKind } from '../pubsub/subscriber.js'
import type { RespNode } from '../session.js'

/** node-redis listens to this in place of `switchChannel`, and asks for the master after each message. */
const downPattern = '[-+]sdown'
const lookEveryMs = 100
/** node-redis asks first and subscribes then. So a new subscriber is told of a change that is at most so old. */
const recentMs = 1000
/**
 * ioredis ends for good if it hears of a switch while it asks for the master, which it does when its node has been killed.
 * After this time it has found the new master, and has closed the subscription that would get the message.
 */
const switchDelayMs = 1000

export interface SentinelView extends SlotMap {
  /** `undefined`: this node cannot serve, and does not know which one can. Clients then ask the next Sentinel. */
  readonly master: SlotNode | undefined
}

interface Told {
  readonly master: number | undefined
  /** The master. Without one, a node that this one cannot reach: the cluster may go on there. */
  readonly target: SlotNode
  readonly change?: { readonly from: SlotNode; readonly atMs: number }
}

/**
 * Names a node as the master for clients of Redis Sentinel, and tells this node's subscribers when that changes. Any node
 * would do, since each serves all keys. The leader of partition 0 is the one that leads all keys if there is one partition.
 */
export class Sentinel {
  readonly name: string
  readonly #node: () => RespNode
  /** By whether the clients use TLS. */
  readonly #told = new Map<boolean, Told>()
  #cancelLook: Cancel | undefined

  constructor(name: string, node: () => RespNode) {
    this.name = name
    this.#node = node
  }

  /** The view for clients with or without TLS. If the master has changed, their subscribers are told. */
  look(isTls: boolean): SentinelView {
    const { slotMap, partitions, config, monotonic } = this.#node()
    const map = slotMap(isTls)
    const leader = map.byPartition[0]!
    const master = config.refusal !== undefined || partitions?.isCutOff === true ? undefined : leader
    const target = master ?? map.nodes.find(({ isAlive }) => !isAlive) ?? leader
    const before = this.#told.get(isTls)
    const hasChanged = before !== undefined && before.master !== master?.number
    const change = hasChanged ? { from: before.target, atMs: monotonic() } : before?.change
    this.#told.set(isTls, { master: master?.number, target, change })
    if (hasChanged) this.#tellChange(isTls, before.target, target)
    return { ...map, master }
  }

  /** Call it before each new subscription. */
  welcome(subscriber: Subscriber, kind: SubscriptionKind, name: string): void {
    if (name !== (kind === 'pattern' ? downPattern : switchChannel)) return
    const { isTls, node } = subscriber.session
    this.look(isTls)
    const { change } = this.#told.get(isTls)!
    if (kind === 'pattern' && change !== undefined && node.monotonic() - change.atMs <= recentMs)
      this.#tellDown(subscriber, change.from)
    this.#lookSoon()
  }

  stop(): void {
    this.#cancelLook?.()
  }

  /** The timer runs only while somebody listens. */
  #lookSoon(): void {
    const { router, pubsub } = this.#node()
    this.#cancelLook ??= router.runtime.after(lookEveryMs, () => {
      this.#cancelLook = undefined
      const { channel, pattern } = pubsub.channels.subscribers
      if (!channel.has(switchChannel) && !pattern.has(downPattern)) return
      for (const isTls of this.#told.keys()) this.look(isTls)
      this.#lookSoon()
    })
  }

  /** Other patterns, such as `*`, are those of programs, which expect only their own messages. */
  #tellChange(isTls: boolean, from: SlotNode, to: SlotNode): void {
    const { pubsub, router } = this.#node()
    const listeners = (kind: SubscriptionKind, name: string): Subscriber[] =>
      [...(pubsub.channels.subscribers[kind].get(name) ?? [])].filter(({ session }) => session.isTls === isTls)
    for (const subscriber of listeners('pattern', downPattern)) this.#tellDown(subscriber, from)
    const subscribers = listeners('channel', switchChannel)
    if (from.number === to.number || subscribers.length === 0) return
    router.runtime.after(switchDelayMs, () => {
      for (const each of subscribers)
        if (each.names.channel.has(switchChannel))
          tell(each, switchChannel, `${this.name} ${addressFor(each, from)} ${addressFor(each, to)}`)
    })
  }

  #tellDown(subscriber: Subscriber, former: SlotNode): void {
    tell(subscriber, '+sdown', `master ${this.name} ${addressFor(subscriber, former)}`, downPattern)
  }
}

function addressFor({ session }: Subscriber, node: SlotNode): string {
  const { host, port } = endpointOf(node, session, 'resp')
  return `${host} ${port}`
}

function tell(subscriber: Subscriber, channel: string, text: string, pattern?: string): void {
  const message = { isSharded: false, channel: Buffer.from(channel), payload: Buffer.from(text) }
  subscriber.session.node.pubsub.channels.send(message, [subscriber], pattern)
}
