import { createHash } from 'node:crypto'
import type { ClientAddresses, Topology } from '@caskade/cluster'
import { slotCount } from '@caskade/engine'
import { portsFor } from './client-ports.js'
import type { Partitions } from './partitions.js'

export interface SlotNode {
  readonly number: number
  readonly addresses: ClientAddresses
  /** For other nodes. Empty: it can have none. */
  readonly peers: string
  readonly isAlive: boolean
  /** Runs of slots in ascending order. */
  readonly slots: [first: number, last: number][]
}

/** To which node clients should send the commands of each slot. */
export interface SlotMap {
  /** Of the topology. 0: the node is alone. */
  readonly epoch: number
  readonly self: SlotNode
  /** Those whose addresses are known. */
  readonly nodes: readonly SlotNode[]
  readonly byPartition: readonly SlotNode[]
}

/** For Redis Cluster: 40 hex digits. A node keeps its number, also when it stops being alone. */
export const idOf = ({ number }: Pick<SlotNode, 'number'>): string =>
  createHash('sha1').update(`node ${number}`).digest('hex')

/** The map as this node, which has these addresses, sees it now. `isTls`: for a client that can use only one kind of port. */
export function currentSlotMap(
  partitions: Partitions | undefined,
  localAddresses: ClientAddresses,
  isTls?: boolean,
): SlotMap {
  const usable = (all: ClientAddresses) => (isTls === undefined ? all : portsFor(all, isTls))
  const addresses = usable(localAddresses) ?? localAddresses
  const topology = partitions?.node.topology
  if (topology !== undefined)
    return slotMapOf(topology, partitions!.node.member, addresses, partitions!.livingOthers, usable)
  const peers = partitions?.node.address ?? ''
  const self: SlotNode = { number: 1, addresses, peers, isAlive: true, slots: [[0, slotCount - 1]] }
  return { epoch: 0, self, nodes: [self], byPartition: new Array(partitions?.count ?? 1).fill(self) }
}

/**
 * A slot belongs to the leader of its partition. If that is dead, or has not told its addresses yet, the first living
 * node stands in: each node answers for all keys, and clients do not start if a slot has no node that they can reach.
 */
export function slotMapOf(
  { epoch, members, rows }: Pick<Topology, 'epoch' | 'members' | 'rows'>,
  self: number,
  localAddresses: ClientAddresses,
  livingOthers: readonly number[],
  usable = (all: ClientAddresses): ClientAddresses | undefined => all,
): SlotMap {
  const nodes = members.flatMap(({ number, state, address: peers, clientAddresses }): SlotNode[] => {
    if (number === self) return [{ number, addresses: localAddresses, peers, isAlive: true, slots: [] }]
    const addresses = clientAddresses && usable(clientAddresses)
    if (state === 'removed' || addresses === undefined) return []
    return [{ number, addresses, peers, isAlive: livingOthers.includes(number), slots: [] }]
  })
  const living = new Map(nodes.filter(({ isAlive }) => isAlive).map((node) => [node.number, node]))
  const [substitute] = living.values()
  const byPartition = rows.map((each) => living.get(each.at(-1)!.leader) ?? substitute!)
  const width = slotCount / rows.length
  for (const [partition, node] of byPartition.entries()) {
    if (node === byPartition[partition - 1]) node.slots.at(-1)![1] += width
    else node.slots.push([partition * width, (partition + 1) * width - 1])
  }
  return { epoch, self: living.get(self)!, nodes, byPartition }
}
