import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { messageBytes, type PublishedMessage } from '../../../routing/member/published-message-format.js'
import { becomingMemberError } from '../../../routing/request/partition-error.js'
import { channelsIn } from '../../acl-checks.js'
import { limitReply } from '../../caskade-limits.js'
import type { KeylessContext, KeylessNode } from '../../command-context.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { CommandSpec } from '../command-spec.js'

/** Maximum length of a channel name, which bounds the time of matching it against a pattern. */
const channelBytesMax = 65_535

export const messageOf = (args: CommandArguments): PublishedMessage => ({
  isSharded: args.is(0, 'spublish'),
  channel: args.view(1),
  payload: args.view(2),
})

/**
 * Returns the error reply if a message cannot be published, or else `undefined`. `retryCode` is the error code to use
 * for transient failures.
 */
export function messageRefusal(
  { router, pubsub, localMember }: KeylessNode,
  args: CommandArguments,
  retryCode: string,
): string | undefined {
  if (args.length(1) > channelBytesMax) return `ERR the name of a channel must have at most ${channelBytesMax} bytes`
  const { messageBytesMax } = router.route
  if (args.length(2) > messageBytesMax) return `ERR in a cluster, a message must have at most ${messageBytesMax} bytes`
  if (localMember?.isStartingMember) return `${retryCode} ${becomingMemberError().message}`
  return pubsub.isFull
    ? `${retryCode} Too many messages are queued for another node. This one was not published.`
    : undefined
}

/**
 * Publishes a message on a standalone node, inside MULTI or in a script. In these cases the command cannot wait for
 * other nodes, so the reply counts only local receivers.
 */
function publish({ node, inExecOrScript }: KeylessContext, args: CommandArguments, out: ReplyWriter): void {
  const { pubsub, effects } = node
  // Do not validate the message again if a leader has already committed this EXEC. Its messages were validated before
  // the commit, and it cannot be rolled back.
  const problem = inExecOrScript && !out.canRollBack ? undefined : messageRefusal(node, args, 'ERR')
  if (problem !== undefined) limitReply(out, problem)
  else if (!inExecOrScript) out.integer(pubsub.publish(messageOf(args)))
  else {
    const message = messageOf(args.clone())
    out.integer(pubsub.channels.receivers(message))
    effects.add(() => pubsub.publish(message), messageBytes(message))
  }
}

const shared = {
  arity: 3,
  flags: 'pubsub loading stale fast',
  publishes: true,
  aclChecks: (args: CommandArguments) => channelsIn(args, 'channel', 1),
  differs: 'counts the receivers on [all nodes](publish-subscribe.md)',
  runWithoutSession: publish,
}

export const publishCommands: readonly CommandSpec[] = [
  {
    ...shared,
    name: 'publish',
    since: '2.0.0',
    complexity: 'O(N+M) where N is the number of receivers and M the number of subscribed patterns.',
    summary: 'Send a message to the subscribers of a channel',
  },
  {
    ...shared,
    name: 'spublish',
    since: '7.0.0',
    complexity: 'O(N) where N is the number of receivers.',
    summary: 'Send a message to the subscribers of a shard channel',
  },
]
