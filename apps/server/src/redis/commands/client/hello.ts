import { addressFrom, gates, protocolOf } from '@caskade/cluster/internal'
import type { CommandArguments } from '../../../keyspace/command-arguments.js'
import { asSeenAt } from '../../../routing/member/advertised-addresses.js'
import { portsFor } from '../../../routing/member/client-ports.js'
import { ordersKeys } from '../../../routing/multi-master/indexes/key-index.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { Session } from '../../sessions/session.js'

/**
 * Runs `CASKADE.HELLO epoch`, which reports size limits and nodes. It includes each partition's replicas unless the
 * client already has the current topology `epoch`.
 */
export function hello({ node, link, isTls }: Session, args: CommandArguments, out: ReplyWriter): void {
  const { topology, strong } = node.localMember?.node ?? {}
  const { epoch = 0, members = [], rows = [] } = (strong && topology) ?? {}
  const replicasOf = ({ leader, owners }: (typeof rows)[number][number]) => [...new Set([leader, ...owners])]
  const { host } = addressFrom(link.localAddress)!
  const hasMultiMaster = node.localMember?.buckets?.multiMaster.length ? true : undefined
  const reply = {
    valueBytesMax: node.valueBytesMax,
    commandBytesMax: node.limits.queryBytesMax,
    epoch,
    hasMultiMaster,
    readsHeads: (hasMultiMaster && protocolOf(topology!) >= gates.headReads.protocol) || undefined,
    ordersKeys: ordersKeys(node.localMember) || undefined,
    nodes: members
      .filter(({ state }) => state !== 'removed')
      .map(({ number, id, zone, clientAddresses }) => ({
        number,
        id,
        zone,
        address: clientAddresses && portsFor(asSeenAt(host, clientAddresses), isTls)?.resp,
      })),
    owners: args.is(1, String(epoch)) ? undefined : rows.map((configs) => replicasOf(configs.at(-1)!)),
  }
  out.bulkBytes(Buffer.from(JSON.stringify(reply)))
}
