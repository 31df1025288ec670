import { LimitError } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { channelsIn } from '../../acl-checks.js'
import { Glob } from '../../glob.js'
import type { SubscriptionKind } from '../../pubsub/channels.js'
import { Subscriber, subscriptionBytes } from '../../pubsub/subscriber.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { Session } from '../../sessions/session.js'
import type { CommandSpec } from '../command-spec.js'
import { onSubscribed } from './sentinel-subscriptions.js'

function confirm(out: ReplyWriter, args: CommandArguments, name: string | undefined, count: number): void {
  out.push(3)
  out.bulkText(args.text(0).toLowerCase())
  if (name === undefined) out.null()
  else out.bulkText(name)
  out.integer(count)
}

function subscriptionProblem(
  { node, inExecOrScript }: Session,
  subscriber: Subscriber,
  kind: SubscriptionKind,
  names: string[],
): string | undefined {
  if (kind === 'shard' && inExecOrScript) return "SSUBSCRIBE isn't allowed for a DENY BLOCKING client"
  const bytesMax = node.limits.subscriptionsBytesMax
  let bytes = subscriber.namesBytes
  for (const name of names) {
    if (subscriber.names[kind].has(name)) continue
    const glob = kind === 'pattern' ? Glob.compile(Buffer.from(name, 'latin1')) : undefined
    if (glob !== undefined && !(glob instanceof Glob)) return glob.reason
    bytes += subscriptionBytes(kind, name)
    if (bytes > bytesMax)
      return `the subscriptions of a connection must fit in ${bytesMax} bytes: unsubscribe from some first`
  }
  return undefined
}

function subscribe(kind: SubscriptionKind, session: Session, args: CommandArguments, out: ReplyWriter): void {
  session.subscriber ??= new Subscriber(session)
  const { subscriber, node } = session
  const names = args.texts(1)
  const problem = subscriptionProblem(session, subscriber, kind, names)
  if (problem !== undefined) throw new LimitError(problem)
  for (const name of names) {
    subscriber.add(kind, name)
    onSubscribed(session, kind, name)
    confirm(out, args, name, subscriber.count(kind))
  }
  if (node.clientBytes > node.limits.clientsBytesMax) node.evict()
}

function unsubscribe(kind: SubscriptionKind, { subscriber }: Session, args: CommandArguments, out: ReplyWriter): void {
  const names = args.count > 1 ? args.texts(1) : [...(subscriber?.names[kind] ?? [])]
  if (names.length === 0) confirm(out, args, undefined, subscriber?.count(kind) ?? 0)
  for (const name of names) {
    subscriber?.remove(kind, name)
    confirm(out, args, name, subscriber?.count(kind) ?? 0)
  }
}

function commandsOf(kind: SubscriptionKind, letter: string, since: string, what: string): CommandSpec[] {
  const shared = {
    flags: 'pubsub noscript loading stale',
    since,
    complexity: 'O(N) where N is the number of names.',
    isSubscriptionCommand: true,
  }
  return [
    {
      ...shared,
      name: `${letter}subscribe`,
      arity: -2,
      aclChecks: (args) => channelsIn(args, kind === 'pattern' ? 'pattern' : 'channel'),
      summary: `Receive the messages of ${what}`,
      run: (session, args, out) => subscribe(kind, session, args, out),
    },
    {
      ...shared,
      name: `${letter}unsubscribe`,
      arity: -1,
      summary: `Stop receiving the messages of ${what}`,
      run: (session, args, out) => unsubscribe(kind, session, args, out),
    },
  ]
}

export const subscribeCommands: readonly CommandSpec[] = [
  ...commandsOf('channel', '', '2.0.0', 'channels'),
  ...commandsOf('pattern', 'p', '2.0.0', 'channels that match patterns'),
  ...commandsOf('shard', 's', '7.0.0', 'shard channels'),
]
