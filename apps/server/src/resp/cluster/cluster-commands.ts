import { partitionOfSlot } from '@caskade/cluster'
import { slotCount, slotOfKey } from '@caskade/engine'
import type { CommandSpec, RunSliced, SessionCommandSpec } from '../command.js'
import { helpReply, integerArgument } from '../command-replies.js'
import type { Session } from '../session.js'
import { countKeys, findKeys, type KeySearch } from '../sliced-scan.js'
import { type WriteSlotMap, writeInfo, writeMyId, writeNodes, writeShards, writeSlots } from './slot-replies.js'

const isSlot = (slot: number) => slot >= 0 && slot < slotCount

const inSlot = ({ node }: Session, slot: number): KeySearch => ({
  partitions: new Set([partitionOfSlot(slot, node.partitions?.count ?? 1)]),
  matches: (key) => slotOfKey(key, 0, key.length) === slot,
})

const countKeysInSlot: RunSliced = (session, args, out) => {
  const slot = integerArgument(args, 2, out)
  if (Number.isNaN(slot)) return undefined
  if (!isSlot(slot)) return void out.error('ERR Invalid slot')
  return countKeys(session, inSlot(session, slot))
}

const getKeysInSlot: RunSliced = (session, args, out) => {
  const slot = integerArgument(args, 2, out)
  if (Number.isNaN(slot)) return undefined
  const limit = integerArgument(args, 3, out)
  if (Number.isNaN(limit)) return undefined
  if (!isSlot(slot) || limit < 0) return void out.error('ERR Invalid slot or number of keys')
  return limit === 0 ? void out.array(0) : findKeys(session, inSlot(session, slot), limit)
}

const since = '3.0.0'

const showing = (name: string, summary: string, write: WriteSlotMap): SessionCommandSpec => ({
  name,
  arity: 2,
  flags: 'noscript stale',
  since,
  complexity: 'O(N) where N is the number of partitions.',
  summary,
  run: (session, _, out) => write(out, session.node.slotMap(), session),
})

const searching = {
  flags: 'noscript no_multi stale',
  since,
  complexity: 'O(N) where N is the number of keys of a node.',
  differs: 'works at any node, but reads all keys of the leader. Not inside `MULTI`',
}

const subcommands: readonly SessionCommandSpec[] = [
  showing('info', 'Show the state of the cluster', writeInfo),
  showing('myid', 'Show the id of this node', writeMyId),
  showing('nodes', 'List the nodes with their slots, as text', writeNodes),
  showing('slots', 'List the runs of slots with their nodes', writeSlots),
  { ...showing('shards', 'List the nodes with their slots', writeShards), since: '7.0.0' },
  {
    name: 'keyslot',
    arity: 3,
    flags: 'stale',
    since,
    complexity: 'O(N) where N is the length of the key.',
    summary: 'Compute the slot of a key',
    run: (_, args, out) => out.integer(slotOfKey(args.bytes, args.start(2), args.end(2))),
  },
  { ...searching, name: 'countkeysinslot', arity: 3, summary: 'Count the keys of a slot', runSliced: countKeysInSlot },
  { ...searching, name: 'getkeysinslot', arity: 4, summary: 'List keys of a slot', runSliced: getKeysInSlot },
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

const accepted = (name: string, flags: string): CommandSpec => ({
  name,
  arity: 1,
  flags,
  categories: '@connection',
  since,
  complexity: 'O(1)',
  summary: 'Accepted for cluster clients, without an effect',
  differs: 'has no effect: each node answers for all keys, with the data of their leaders',
  run: (_session, _args, out) => out.ok(),
})

export const clusterCommands: readonly CommandSpec[] = [
  {
    name: 'cluster',
    arity: -2,
    since,
    complexity: 'Depends on subcommand.',
    summary: 'Tell cluster clients which node leads which keys',
    differs: 'shows each node as a master without replicas: see [cluster clients](cluster-clients.md)',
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
  accepted('readonly', 'loading stale fast'),
  accepted('readwrite', 'loading stale fast'),
  accepted('asking', 'fast'),
]
