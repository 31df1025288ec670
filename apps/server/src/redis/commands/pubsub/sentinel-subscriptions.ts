import { type SubscriptionKind, switchChannel } from '../../pubsub/channels.js'
import { downChannel, type SentinelListener } from '../../sentinel/sentinel.js'
import type { Session } from '../../sessions/session.js'

interface Subscription {
  readonly kind: SubscriptionKind
  readonly name: string
  /** The Sentinel event channel that this subscription receives. */
  readonly channel: string
  /** If set, the subscription applies only to clients whose `lib-name` matches. */
  readonly library?: RegExp
}

/**
 * The only subscriptions that receive Sentinel events on the Redis port. Any other subscription belongs to an
 * application, which expects only its own messages.
 */
const subscriptions: readonly Subscription[] = [
  { kind: 'channel', name: switchChannel, channel: switchChannel },
  // The node-redis client subscribes to this pattern. After each message, it asks Sentinel for the master's address.
  { kind: 'pattern', name: '[-+]sdown', channel: downChannel },
  { kind: 'pattern', name: '*', channel: switchChannel, library: /^lettuce/i },
]

const subscriptionsOf = ({ subscriber, libraryName }: Session): Subscription[] =>
  subscriptions.filter(
    ({ kind, name, library }) => subscriber!.names[kind].has(name) && (library?.test(libraryName) ?? true),
  )

export const listensToSentinel = (session: Session): boolean => subscriptionsOf(session).length > 0

/**
 * Registers the connection for Sentinel events if it has just made one of the subscriptions that Sentinel clients use
 * (see `subscriptions`). Call this after each new subscription on the Redis port.
 */
export function onSubscribed(session: Session, kind: SubscriptionKind, name: string): void {
  const added = subscriptionsOf(session).find((each) => each.kind === kind && each.name === name)
  if (added !== undefined)
    session.node.sentinel.listen(session.subscriber!, listenerOf(session), added.channel === downChannel)
}

function listenerOf(session: Session): SentinelListener {
  const { isTls, link, node } = session
  return {
    isTls,
    localAddress: link.localAddress,
    get isListening() {
      return listensToSentinel(session)
    },
    notify(channel, text) {
      const message = { isSharded: false, channel: Buffer.from(channel), payload: Buffer.from(text) }
      for (const each of subscriptionsOf(session))
        if (each.channel === channel)
          node.pubsub.channels.send(message, [session.subscriber!], each.kind === 'pattern' ? each.name : undefined)
    },
  }
}
