import { LimitError } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { relayedBytesMax } from '../../../routing/member/published-message-format.js'
import { becomingMemberError } from '../../../routing/request/partition-error.js'
import type { Reply } from '../../command.js'
import { helpReply } from '../../command-replies.js'
import { Glob } from '../../glob.js'
import type { Channels, SubscriptionKind } from '../../pubsub/channels.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { RespNode } from '../../sessions/session.js'
import type { CommandSpec } from '../command-spec.js'

/**
 * A query for a node's subscriber counts: for the given names, for names that match `pattern`, or otherwise for all
 * names.
 */
export interface ChannelRequest {
  readonly kind: SubscriptionKind
  readonly names?: readonly string[]
  readonly pattern?: string
}

type Counts = [name: string, subscribers: number][]
type WriteCounts = (out: ReplyWriter, counts: Map<string, number>, request: ChannelRequest) => void

/** Counts this node's subscribers for each requested name. Throws a `RangeError` if the pattern is too long. */
function countSubscribers({ subscribers }: Channels, { kind, names, pattern }: ChannelRequest): Counts {
  const glob = pattern === undefined ? undefined : Glob.compile(Buffer.from(pattern, 'latin1'))
  if (glob !== undefined && !(glob instanceof Glob)) throw new LimitError(glob.reason)
  return [...new Set(names ?? subscribers[kind].keys())]
    .filter((name) => glob?.matches(Buffer.from(name, 'latin1')) !== false)
    .map((name) => [name, subscribers[kind].get(name)?.size ?? 0])
}

/**
 * Returns whether the names fit into one peer message. Sums their lengths first, because `JSON.stringify` throws if its
 * result exceeds the maximum string length.
 */
const canBeSent = (names: readonly string[]) =>
  names.reduce((bytes, { length }) => bytes + length, 0) <= relayedBytesMax &&
  Buffer.byteLength(JSON.stringify(names)) <= relayedBytesMax

const namesTooLong =
  `in a cluster, the channel names that PUBSUB sends between two nodes must have at most ${relayedBytesMax} ` +
  'bytes together'

/** Answers a peer's PUBSUB query. Returns `null` if the response would be too long. */
export function handleChannelRequest(channels: Channels, request: ChannelRequest): Counts | null {
  const counts = countSubscribers(channels, request)
  return canBeSent(counts.map(([name]) => name)) ? counts : null
}

async function countInCluster(node: RespNode, request: ChannelRequest, write: WriteCounts): Promise<Reply> {
  if (!canBeSent(request.names ?? [])) throw new RangeError(namesTooLong)
  const localMember = node.localMember!
  if (localMember.isStartingMember) throw becomingMemberError()
  const counts = new Map(countSubscribers(node.pubsub.channels, request))
  const others = localMember.livingOthers
  const message = { about: 'channels', ...request }
  const responses = await Promise.all(
    others.map((other) =>
      localMember.peers.callNode<Counts | null>(other, message, localMember.timeouts.requestTimeoutMs),
    ),
  )
  if (responses.includes(null)) throw new RangeError(namesTooLong)
  const unresponsive = others.find((other, i) => responses[i] === undefined && localMember.livingOthers.includes(other))
  if (unresponsive !== undefined)
    return (out) => out.error(`TRYAGAIN Node ${unresponsive} did not report its subscriptions in time.`)
  for (const response of responses)
    for (const [name, count] of response ?? []) counts.set(name, (counts.get(name) ?? 0) + count)
  return (out) => write(out, counts, request)
}

/**
 * Builds a PUBSUB subcommand that counts subscribers cluster-wide. Inside MULTI or a script it cannot wait for other
 * nodes, and covers only this node.
 */
const countingSubcommand = (
  description: Pick<CommandSpec, 'name' | 'arity' | 'since' | 'summary'>,
  requestOf: (args: CommandArguments) => ChannelRequest,
  write: WriteCounts,
): CommandSpec => ({
  ...description,
  flags: 'pubsub loading stale',
  complexity: 'O(N) where N is the number of channels or patterns.',
  run: ({ node }, args, out) => {
    const request = requestOf(args)
    write(out, new Map(countSubscribers(node.pubsub.channels, request)), request)
  },
  runInCluster: ({ node }, args) => countInCluster(node, requestOf(args), write),
})

const subcommandsOf = (kind: SubscriptionKind, prefix: string, since: string, what: string): CommandSpec[] => [
  countingSubcommand(
    { name: `${prefix}channels`, arity: -2, since, summary: `List the ${what} that have subscribers` },
    (args) => {
      if (args.count <= 3) return { kind, ...(args.count === 3 && { pattern: args.text(2) }) }
      throw new RangeError(
        `unknown subcommand or wrong number of arguments for '${args.printable(1)}'. Try PUBSUB HELP.`,
      )
    },
    (out, counts) => {
      out.array(counts.size)
      for (const name of counts.keys()) out.bulkText(name)
    },
  ),
  countingSubcommand(
    { name: `${prefix}numsub`, arity: -2, since, summary: `Count the subscribers of ${what}` },
    (args) => ({ kind, names: args.texts(2) }),
    (out, counts, { names = [] }) => {
      out.array(2 * names.length)
      for (const name of names) {
        out.bulkText(name)
        out.integer(counts.get(name)!)
      }
    },
  ),
]

const help = [
  'CHANNELS [<pattern>]',
  '    List the channels that have subscribers.',
  'NUMPAT',
  '    Count the patterns that have subscribers.',
  'NUMSUB [<channel> ...]',
  '    Count the subscribers of each channel, without those of patterns.',
  'SHARDCHANNELS [<pattern>]',
  '    List the shard channels that have subscribers.',
  'SHARDNUMSUB [<shardchannel> ...]',
  '    Count the subscribers of each shard channel.',
]

export const channelCommands: readonly CommandSpec[] = [
  {
    name: 'pubsub',
    arity: -2,
    since: '2.8.0',
    complexity: 'Depends on subcommand.',
    summary: 'Show the subscriptions of the whole cluster',
    differs: 'covers the whole cluster, except inside `MULTI` and scripts',
    subcommands: [
      ...subcommandsOf('channel', '', '2.8.0', 'channels'),
      ...subcommandsOf('shard', 'shard', '7.0.0', 'shard channels'),
      countingSubcommand(
        { name: 'numpat', arity: 2, since: '2.8.0', summary: 'Count the patterns that have subscribers' },
        () => ({ kind: 'pattern' }),
        (out, counts) => out.integer(counts.size),
      ),
      {
        name: 'help',
        arity: 2,
        flags: 'loading stale',
        categories: ' ',
        since: '6.2.0',
        complexity: 'O(1)',
        summary: 'Show the subcommands',
        run: (_session, _args, out) => helpReply(out, 'pubsub', help),
      },
    ],
  },
]
