import { idOf, type SlotNode } from '../../routing/slot-map.js'
import { endpointOf } from '../cluster/slot-replies.js'
import type { CommandSpec, SessionCommandSpec } from '../command.js'
import { helpReply } from '../command-replies.js'
import type { ReplyWriter } from '../reply-writer.js'
import type { Session } from '../session.js'
import type { SentinelView } from './sentinel.js'

type WriteView = (out: ReplyWriter, view: SentinelView, session: Session) => void

/** As in Redis, numbers are strings too. */
function writeNode(out: ReplyWriter, node: SlotNode, session: Session, own: Record<string, string | number>): void {
  const { host, port } = endpointOf(node, session, 'resp')
  const fields = Object.entries({ name: idOf(node), ip: host, port, runid: idOf(node), ...own })
  out.map(fields.length)
  for (const each of fields.flat()) out.bulkText(String(each))
}

/** With the flag `s_down` in place of the error, node-redis would ask this node again and again. */
const writeMaster: WriteView = (out, { master, nodes, epoch }, session) => {
  if (master === undefined) return out.error('TRYAGAIN this node does not reach its cluster: ask another one')
  writeNode(out, master, session, {
    name: session.node.sentinel.name,
    flags: 'master',
    'role-reported': 'master',
    'config-epoch': epoch,
    'num-slaves': 0,
    'num-other-sentinels': nodes.length - 1,
  })
}

/** After an error, redis-py would not ask the next Sentinel. */
const writeMasters: WriteView = (out, view, session) => {
  out.array(view.master === undefined ? 0 : 1)
  if (view.master !== undefined) writeMaster(out, view, session)
}

const writeAddress: WriteView = (out, { master }, session) => {
  if (master === undefined) return out.noneArray()
  const { host, port } = endpointOf(master, session, 'resp')
  out.array(2)
  out.bulkText(host)
  out.bulkText(String(port))
}

const writeSentinels: WriteView = (out, { nodes, self }, session) => {
  out.array(nodes.length - 1)
  for (const node of nodes)
    if (node !== self) writeNode(out, node, session, { flags: node.isAlive ? 'sentinel' : 's_down,sentinel' })
}

const shared = {
  flags: 'noscript loading stale',
  since: '2.8.4',
  complexity: 'O(N) where N is the number of partitions.',
}

/** With an arity of 3, the last argument is the name of a master. */
const showing = (name: string, arity: 2 | 3, summary: string, write: WriteView): SessionCommandSpec => ({
  ...shared,
  name,
  arity,
  summary,
  run(session, args, out) {
    const { sentinel } = session.node
    if (arity === 2 || args.text(2) === sentinel.name) write(out, sentinel.look(session.isTls), session)
    else if (write === writeAddress) out.noneArray()
    else out.error(`ERR No such master with that name: the setting sentinel-name is ${sentinel.name}`)
  },
})

const subcommands: readonly SessionCommandSpec[] = [
  showing('get-master-addr-by-name', 3, 'Show the address of the node that clients should use', writeAddress),
  showing('master', 3, 'Describe that node', writeMaster),
  showing('masters', 2, 'Describe that node, in a list', writeMasters),
  showing('sentinels', 3, 'List the other nodes', writeSentinels),
  showing('replicas', 3, 'List the replicas: there are none', (out) => out.array(0)),
  showing('slaves', 3, 'The same as REPLICAS', (out) => out.array(0)),
]

const help = subcommands.flatMap(({ name, arity, summary }) => [
  name.toUpperCase() + (arity === 3 ? ' <master-name>' : ''),
  `    ${summary}.`,
])

export const sentinelCommands: readonly CommandSpec[] = [
  {
    name: 'sentinel',
    arity: -2,
    since: shared.since,
    complexity: 'Depends on subcommand.',
    summary: 'Tell clients of Redis Sentinel a living node',
    differs: 'works at the Redis port of every node: see [Sentinel](sentinel.md)',
    subcommands: [
      ...subcommands,
      showing('help', 2, 'Show the subcommands', (out) => helpReply(out, 'sentinel', help)),
    ],
  },
  {
    name: 'role',
    arity: 1,
    flags: 'noscript loading stale fast',
    categories: '@admin @dangerous',
    since: '2.8.12',
    complexity: 'O(1)',
    summary: 'Show the role of this node',
    differs: 'shows each node as a master without replicas',
    run(_session, _args, out) {
      out.array(3)
      out.bulkText('master')
      out.integer(0)
      out.array(0)
    },
  },
]
