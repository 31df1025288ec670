import { type SubscriptionKind, switchChannel } from '../../pubsub/channels.js'
import { downChannel, type SentinelListener } from '../../sentinel/sentinel.js'
import type { Session } from '../../sessions/session.js'

interface Subscription {
  readonly kind: SubscriptionKind
  readonly name: string
  /** The event that it receives. */
  readonly channel: string
  /** What the client must have sent as its `lib-name`. */
  readonly library?: RegExp
}

/** At the Redis port only these get Sentinel events. Others belong to programs, which expect only their own messages. */
const subscriptions: readonly Subscription[] = [
  { kind: 'channel', name: switchChannel, channel: switchChannel },
  // node-redis asks for the master after each message.
  { kind: 'pattern', name: '[-+]sdown', channel: downChannel },
  { kind: 'pattern', name: '*', channel: switchChannel, library: /^lettuce/i },
]

const subscriptionsOf = ({ subscriber, libraryName }: Session): Subscription[] =>
  subscriptions.filter(
    ({ kind, name, library }) => subscriber!.names[kind].has(name) && (library?.test(libraryName) ?? true),
  )

export const listensToSentinel = (session: Session): boolean => subscriptionsOf(session).length > 0

/** Call it after each new subscription at the Redis port. */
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
