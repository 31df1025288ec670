import type { PublishedMessage } from '../../routing/member/published-message-format.js'
import { Glob } from '../glob.js'
import { ReplyWriter } from '../reply-writer.js'

export const latin1 = (bytes: Uint8Array, start = 0, end: number = bytes.length): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1')

/**
 * Maximum number of steps for matching one channel name against one subscriber's patterns. A subscriber that exceeds it
 * is disconnected.
 */
const stepsMax = 4_000_000

/**
 * The Sentinel failover channel. Only the node itself may publish to it, because some Sentinel clients log in at
 * whatever address its messages name.
 */
export const switchChannel = '+switch-master'

/** The kinds of subscription, made by SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE respectively. */
export const subscriptionKinds = ['channel', 'pattern', 'shard'] as const
export type SubscriptionKind = (typeof subscriptionKinds)[number]

export interface Receiver {
  receive(message: Uint8Array): void
  close(reason: string): void
}

/**
 * This node's index from channels and patterns to their subscribers. Names are decoded as latin1.
 *
 * Each `Subscriber` adds and removes its own subscriptions, and `PubSub` delivers messages through the index. A name
 * has an entry only while it has subscribers.
 */
export class Channels {
  readonly subscribers: Record<SubscriptionKind, Map<string, Set<Receiver>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  }
  readonly #globs = new Map<string, Glob>()
  readonly #out = new ReplyWriter(Number.POSITIVE_INFINITY)

  /**
   * Adds a subscription. For a pattern subscription, the caller must have checked that `Glob.compile` accepts `name`.
   */
  add(kind: SubscriptionKind, name: string, subscriber: Receiver): void {
    const others = this.subscribers[kind].get(name) ?? new Set()
    this.subscribers[kind].set(name, others.add(subscriber))
    if (kind === 'pattern' && others.size === 1)
      this.#globs.set(name, Glob.compile(Buffer.from(name, 'latin1')) as Glob)
  }

  remove(kind: SubscriptionKind, name: string, subscriber: Receiver): void {
    const others = this.subscribers[kind].get(name)!
    others.delete(subscriber)
    if (others.size > 0) return
    this.subscribers[kind].delete(name)
    if (kind === 'pattern') this.#globs.delete(name)
  }

  /**
   * Delivers a message to the local subscribers, and returns their number. A client counts once for each matching
   * subscription.
   */
  deliver(message: PublishedMessage): number {
    return this.receivers(message, (subscribers, pattern) => this.send(message, subscribers, pattern))
  }

  /**
   * Encodes a message once and sends it to `subscribers`. `pattern` is the pattern through which they subscribed, if
   * any.
   */
  send(message: PublishedMessage, subscribers: Iterable<Receiver>, pattern?: string): void {
    const out = this.#out
    out.array(pattern === undefined ? 3 : 4)
    if (pattern === undefined) out.bulkText(message.isSharded ? 'smessage' : 'message')
    else for (const text of ['pmessage', pattern]) out.bulkText(text)
    out.bulkBytes(message.channel)
    out.bulkBytes(message.payload)
    const encoded = out.bytes.subarray(0, out.length)
    for (const subscriber of subscribers) subscriber.receive(encoded)
    out.clear()
  }

  /**
   * Counts a message's local receivers. Calls `visit` with the channel's subscribers, then with those of each matching
   * pattern.
   */
  receivers(
    { isSharded, channel }: PublishedMessage,
    visit?: (subscribers: Set<Receiver>, pattern?: string) => void,
  ): number {
    const name = latin1(channel)
    if (name === switchChannel) return 0
    const direct = this.subscribers[isSharded ? 'shard' : 'channel'].get(name)
    let count = direct?.size ?? 0
    if (direct !== undefined) visit?.(direct)
    if (isSharded) return count
    let steps = 0
    let stepsOf: Map<Receiver, number> | undefined
    for (const [pattern, glob] of this.#globs) {
      const isMatch = glob.matches(channel, 0, channel.length, stepsMax)
      steps += glob.steps
      // To find subscribers whose patterns are too expensive, count the glob matching steps per subscriber. Start only
      // once this message has taken `stepsMax` steps in total, which an ordinary message never does.
      if (steps > stepsMax) {
        stepsOf ??= new Map()
        this.#countSteps(pattern, glob.steps, stepsOf)
      }
      const subscribers = isMatch ? this.subscribers.pattern.get(pattern) : undefined
      if (subscribers === undefined) continue
      count += subscribers.size
      visit?.(subscribers, pattern)
    }
    return count
  }

  #countSteps(pattern: string, steps: number, stepsOf: Map<Receiver, number>): void {
    for (const subscriber of this.subscribers.pattern.get(pattern)!) {
      const sum = (stepsOf.get(subscriber) ?? 0) + steps
      stepsOf.set(subscriber, sum)
      if (sum > stepsMax) subscriber.close('matching the patterns of a subscriber takes too long')
    }
  }
}
