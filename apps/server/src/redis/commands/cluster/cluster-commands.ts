import { partitionOfSlot } from '@caskade/cluster'
import { slotCount, slotOfKey } from '@caskade/engine'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { readsAllKeys } from '../../acl-checks.js'
import type { KeylessContext } from '../../command-context.js'
import { helpReply, integerArgument } from '../../command-replies.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { AsyncHandler } from '../../sessions/session.js'
import { slotMapRefusal } from '../../slot-map-access.js'
import type { CommandSpec, SessionCommandSpec } from '../command-spec.js'
import { countKeys } from '../keyspace/key-count.js'
import { findKeys, findKeysNow, type KeySearch } from '../keyspace/key-search.js'
import { type WriteSlotMap, writeInfo, writeMyId, writeNodes, writeShards, writeSlots } from './slot-replies.js'

/**
 * Parses the arguments of CLUSTER COUNTKEYSINSLOT or GETKEYSINSLOT, which also has a limit. Returns `undefined` after
 * writing an error reply.
 */
function searchOf(
  { node }: KeylessContext,
  args: CommandArguments,
  out: ReplyWriter,
): (KeySearch & { slot: number; limit?: number }) | undefined {
  const slot = integerArgument(args, 2, out)
  if (Number.isNaN(slot)) return undefined
  const limit = args.count === 4 ? integerArgument(args, 3, out) : undefined
  if (Number.isNaN(limit)) return undefined
  if (slot < 0 || slot >= slotCount || (limit ?? 0) < 0)
    return void out.error(`ERR Invalid slot${limit === undefined ? '' : ' or number of keys'}`)
  const partitions = new Set([partitionOfSlot(slot, node.localMember?.partitionCount ?? 1)])
  return { partitions, matches: (key) => slotOfKey(key, 0, key.length) === slot, slot, limit }
}

const searchAsync: AsyncHandler = (session, args, out) => {
  const search = searchOf(session, args, out)
  if (search === undefined) return undefined
  if (search.limit === undefined) return countKeys(session, search.partitions, search.slot)
  return search.limit === 0 ? void out.array(0) : findKeys(session, search, search.limit)
}

/** Runs COUNTKEYSINSLOT or GETKEYSINSLOT synchronously, for use inside MULTI or a script. */
function searchNow(session: KeylessContext, args: CommandArguments, out: ReplyWriter): void {
  const search = searchOf(session, args, out)
  if (search === undefined) return
  const keys = findKeysNow(session, search.matches)
  if (search.limit === undefined) out.integer(keys.length)
  else out.array(Math.min(keys.length, search.limit))
  for (const key of keys.slice(0, search.limit ?? 0)) out.bulkBytes(key)
}

const tips = 'nondeterministic_output'
const since = '3.0.0'

const slotMapSubcommand = (name: string, summary: string, write: WriteSlotMap): SessionCommandSpec => ({
  name,
  arity: 2,
  flags: 'stale',
  tips,
  since,
  complexity: 'O(N) where N is the number of partitions.',
  summary,
  run: (session, _, out) => write(out, session.node.slotMap(session.isTls), session),
})

/** Wraps a reply that tells a client that it has reached a cluster. */
const ifGranted =
  (write: WriteSlotMap): WriteSlotMap =>
  (out, map, session) => {
    const { isClusterClient, libraryName, node } = session
    const refusal = isClusterClient ? undefined : slotMapRefusal(node.slotMapSetting, libraryName)
    if (refusal === undefined) write(out, map, session)
    else out.error(refusal)
  }

const searchSpec = {
  flags: 'stale',
  isWholeKeyspace: true,
  runWithoutSession: searchNow,
  runAsync: searchAsync,
  since,
  complexity: 'O(N) where N is the number of keys of a node.',
  differs: 'works on any node, but scans all keys on the leader, like `KEYS`',
}

const subcommands: readonly SessionCommandSpec[] = [
  slotMapSubcommand('info', 'Show the state of the cluster', ifGranted(writeInfo)),
  { ...slotMapSubcommand('myid', 'Show the id of this node', writeMyId), tips: undefined },
  slotMapSubcommand('nodes', 'List the nodes with their slots, as text', ifGranted(writeNodes)),
  {
    ...slotMapSubcommand('slots', 'List the runs of slots with their nodes', ifGranted(writeSlots)),
    flags: 'loading stale',
  },
  {
    ...slotMapSubcommand('shards', 'List the nodes with their slots', ifGranted(writeShards)),
    flags: 'loading stale',
    since: '7.0.0',
  },
  {
    name: 'keyslot',
    arity: 3,
    flags: 'stale',
    since,
    complexity: 'O(N) where N is the length of the key.',
    summary: 'Compute the slot of a key',
    run: (_, args, out) => out.integer(slotOfKey(args.bytes, args.start(2), args.end(2))),
  },
  { ...searchSpec, name: 'countkeysinslot', arity: 3, summary: 'Count the keys of a slot' },
  { ...searchSpec, name: 'getkeysinslot', arity: 4, summary: 'List keys of a slot', tips, aclChecks: readsAllKeys },
]

const parameters: Record<string, string> = {
  keyslot: ' <key>',
  countkeysinslot: ' <slot>',
  getkeysinslot: ' <slot> <count>',
}
const help = subcommands.flatMap(({ name, summary }) => [
  name.toUpperCase() + (parameters[name] ?? ''),
  `    ${summary}.`,
])

const noOpCommand = (name: string, flags: string): CommandSpec => ({
  name,
  arity: 1,
  flags,
  categories: '@connection',
  since,
  complexity: 'O(1)',
  summary: 'Accepted for cluster clients, without an effect',
  differs: 'has no effect: every node serves all keys from their leaders',
  run: (_session, _args, out) => out.ok(),
})

export const clusterCommands: readonly CommandSpec[] = [
  {
    name: 'cluster',
    arity: -2,
    since,
    complexity: 'Depends on subcommand.',
    summary: 'Tell cluster clients which node leads which keys',
    differs:
      'shows each node as a master without replicas, and refuses some libraries: see [cluster clients](cluster-clients.md)',
    subcommands: [
      ...subcommands,
      {
        name: 'help',
        arity: 2,
        flags: 'loading stale',
        since: '5.0.0',
        complexity: 'O(1)',
        summary: 'Show the subcommands',
        run: (_session, _args, out) => helpReply(out, 'cluster', help),
      },
    ],
  },
  noOpCommand('readonly', 'loading stale fast'),
  noOpCommand('readwrite', 'loading stale fast'),
  noOpCommand('asking', 'fast'),
]
