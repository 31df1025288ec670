import type { Address } from '@caskade/cluster'
import { addressFrom } from '@caskade/cluster/internal'
import type { CommandArguments } from '../../keyspace/command-arguments.js'
import { addressSeenAt } from '../../routing/member/advertised-addresses.js'
import { idOf, type SlotMap, type SlotNode } from '../../routing/member/slot-map.js'
import { helpReply } from '../command-replies.js'
import type { ReplyWriter } from '../reply-writer.js'

/* The SENTINEL subcommands, shared by the Redis port and the Sentinel port. */

export interface SentinelView extends SlotMap {
  readonly name: string
  /**
   * The node to report as master, or `undefined` if this node cannot serve and does not know which node can. Clients
   * then query the next Sentinel.
   */
  readonly master: SlotNode | undefined
}

export interface SentinelClient {
  /** The HOST:PORT at which the client reached this node. */
  readonly localAddress: string
  /** Returns the HOST:PORT at which the client can use another node as a Sentinel. */
  sentinelAddressOf(node: SlotNode): string | undefined
}

type WriteView = (out: ReplyWriter, view: SentinelView, client: SentinelClient) => void

export interface SentinelSubcommand {
  readonly name: string
  /** The argument count. With 3 arguments, the last is the master's name. */
  readonly arity: 2 | 3
  readonly summary: string
  handle(args: CommandArguments, out: ReplyWriter, view: SentinelView, client: SentinelClient): void
}

/** Resolves an advertised address for a client that reached this node at `localAddress`. */
export const addressForClient = (localAddress: string, advertised: string): Address =>
  addressFrom(addressSeenAt(addressFrom(localAddress)?.host ?? '127.0.0.1', advertised))!

export const otherSentinels = ({ nodes, self }: SentinelView, client: SentinelClient): SlotNode[] =>
  nodes.filter((node) => node !== self && client.sentinelAddressOf(node) !== undefined)

/**
 * Writes the fields that describe a node. As in Redis, numbers are sent as strings. The order matters: Predis reads the
 * first five fields by position.
 */
function writeNode(
  out: ReplyWriter,
  node: SlotNode,
  { host, port }: Address,
  extraFields: Record<string, string | number>,
): void {
  const fields = Object.entries({ name: idOf(node), ip: host, port, runid: idOf(node), ...extraFields })
  out.map(fields.length)
  for (const each of fields.flat()) out.bulkText(String(each))
}

/**
 * Writes the reply to SENTINEL MASTER. If no master is known, the reply is an error. Reporting a master with the flag
 * `s_down` instead would make node-redis keep querying this node.
 */
const writeMaster: WriteView = (out, view, client) => {
  const { name, master, epoch } = view
  if (master === undefined) return out.error('TRYAGAIN this node cannot reach its cluster: ask another one')
  writeNode(out, master, addressForClient(client.localAddress, master.addresses.resp), {
    name,
    flags: 'master',
    'role-reported': 'master',
    'config-epoch': epoch,
    'num-slaves': 0,
    'num-other-sentinels': otherSentinels(view, client).length,
  })
}

/**
 * Writes the reply to SENTINEL MASTERS. Without a master it is an empty list, because after an error redis-py would not
 * try the next Sentinel.
 */
const writeMasters: WriteView = (out, view, client) => {
  out.array(view.master === undefined ? 0 : 1)
  if (view.master !== undefined) writeMaster(out, view, client)
}

const writeAddress: WriteView = (out, { master }, { localAddress }) => {
  if (master === undefined) return out.nullArray()
  const { host, port } = addressForClient(localAddress, master.addresses.resp)
  out.array(2)
  out.bulkText(host)
  out.bulkText(String(port))
}

const writeSentinels: WriteView = (out, view, client) => {
  const others = otherSentinels(view, client)
  out.array(others.length)
  for (const node of others) {
    const address = addressForClient(client.localAddress, client.sentinelAddressOf(node)!)
    writeNode(out, node, address, { flags: node.isAlive ? 'sentinel' : 's_down,sentinel' })
  }
}

const viewSubcommand = (name: string, arity: 2 | 3, summary: string, write: WriteView): SentinelSubcommand => ({
  name,
  arity,
  summary,
  handle(args, out, view, client) {
    if (arity === 2 || args.text(2) === view.name) write(out, view, client)
    else if (write === writeAddress) out.nullArray()
    else out.error(`ERR No such master with that name: the setting sentinel-name is ${view.name}`)
  },
})

const subcommands: readonly SentinelSubcommand[] = [
  viewSubcommand('get-master-addr-by-name', 3, 'Show the address of the node that clients should use', writeAddress),
  viewSubcommand('master', 3, 'Describe that node', writeMaster),
  viewSubcommand('masters', 2, 'Describe that node, in a list', writeMasters),
  viewSubcommand('sentinels', 3, 'List the other nodes', writeSentinels),
  viewSubcommand('replicas', 3, 'List the replicas: there are none', (out) => out.array(0)),
  viewSubcommand('slaves', 3, 'The same as REPLICAS', (out) => out.array(0)),
]

const help = subcommands.flatMap(({ name, arity, summary }) => [
  name.toUpperCase() + (arity === 3 ? ' <master-name>' : ''),
  `    ${summary}.`,
])

export const sentinelSubcommands: readonly SentinelSubcommand[] = [
  ...subcommands,
  viewSubcommand('help', 2, 'Show the subcommands', (out) => helpReply(out, 'sentinel', help)),
]
