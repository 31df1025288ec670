import type { Address } from '@caskade/cluster'
import { addressFrom } from '@caskade/cluster/internal'
import { slotCount } from '@caskade/engine'
import { asSeenAt } from '../../../routing/member/advertised-addresses.js'
import { idOf, type SlotMap, type SlotNode } from '../../../routing/member/slot-map.js'
import type { ReplyWriter } from '../../reply-writer.js'
import type { Session } from '../../sessions/session.js'

/*
 * Writes the slot map in Redis Cluster's reply formats. Each node is shown as a master without replicas, because
 * clients expect a node to have one role, whereas a Caskade node leads some partitions and follows in others.
 */
export type WriteSlotMap = (out: ReplyWriter, map: SlotMap, session: Session) => void

/** Returns the address at which this session's client can reach the node. */
export const endpointOf = ({ addresses }: SlotNode, { link }: Session): Address =>
  addressFrom(asSeenAt(addressFrom(link.localAddress)?.host ?? '127.0.0.1', addresses).clusterClient)!

export const writeMyId: WriteSlotMap = (out, { self }) => out.bulkText(idOf(self))

export const writeSlots: WriteSlotMap = (out, { nodes }, session) => {
  const runs = nodes.flatMap((node) => {
    const endpoint = { ...endpointOf(node, session), id: idOf(node) }
    return node.slots.map(([first, last]) => ({ first, last, shown: endpoint }))
  })
  out.array(runs.length)
  for (const { first, last, shown: endpoint } of runs.sort((a, b) => a.first - b.first)) {
    out.array(3)
    out.integer(first)
    out.integer(last)
    out.array(4)
    out.bulkText(endpoint.host)
    out.integer(endpoint.port)
    out.bulkText(endpoint.id)
    out.map(0)
  }
}

export const writeShards: WriteSlotMap = (out, { nodes }, session) => {
  out.array(nodes.length)
  for (const node of nodes) {
    const { host, port } = endpointOf(node, session)
    const fields = Object.entries({
      id: idOf(node),
      // As in Redis, the field name depends on whether the port uses TLS.
      [session.isTls ? 'tls-port' : 'port']: port,
      ip: host,
      endpoint: host,
      role: 'master',
      'replication-offset': 0,
      health: node.isAlive ? 'online' : 'fail',
    })
    out.map(2)
    out.bulkText('slots')
    out.array(2 * node.slots.length)
    for (const slot of node.slots.flat()) out.integer(slot)
    out.bulkText('nodes')
    out.array(1)
    out.map(fields.length)
    for (const each of fields.flat()) {
      if (typeof each === 'number') out.integer(each)
      else out.bulkText(each)
    }
  }
}

export const writeNodes: WriteSlotMap = (out, { nodes, self, epoch }, session) => {
  const lines = nodes.map((node) => {
    const { host, port } = endpointOf(node, session)
    const address = `${host}:${port}@${addressFrom(node.peers)?.port ?? 0}`
    const flags = node === self ? 'myself,master' : node.isAlive ? 'master' : 'master,fail'
    const link = node.isAlive ? 'connected' : 'disconnected'
    const slots = node.slots.map(([first, last]) => ` ${first}-${last}`).join('')
    return `${idOf(node)} ${address} ${flags} - 0 0 ${epoch} ${link}${slots}\n`
  })
  out.verbatim(lines.join(''))
}

export const writeInfo: WriteSlotMap = (out, { nodes, epoch }, { node }) => {
  const overview = node.localMember?.node.overview
  const failed = overview === undefined ? 0 : (overview.withoutLeader * slotCount) / overview.partitions
  const fields = {
    // Report `fail` only if all slots are down, because clients that see `fail` stop using the healthy slots too.
    state: failed < slotCount ? 'ok' : 'fail',
    slots_assigned: slotCount,
    slots_ok: slotCount - failed,
    slots_pfail: 0,
    slots_fail: failed,
    known_nodes: nodes.length,
    size: nodes.filter(({ slots }) => slots.length > 0).length,
    current_epoch: epoch,
    my_epoch: epoch,
  }
  const lines = Object.entries(fields).map(([name, value]) => `cluster_${name}:${value}\r\n`)
  out.verbatim(lines.join(''))
}
