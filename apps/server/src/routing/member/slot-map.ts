import { hash } from 'node:crypto'
import type { ClientAddresses, Topology } from '@caskade/cluster/internal'
import { slotCount } from '@caskade/engine'
import { portsFor } from './client-ports.js'
import type { LocalMember } from './local-member.js'

export interface SlotNode {
  readonly number: number
  readonly addresses: ClientAddresses
  /** The node's peer address, or empty if it has no peer port. */
  readonly peers: string
  readonly isAlive: boolean
  /** The node's slot ranges, in ascending order. */
  readonly slots: [first: number, last: number][]
}

/** Maps each hash slot to the node to which Redis cluster clients should send its commands. */
export interface SlotMap {
  /** The topology's epoch, or 0 on a standalone node. */
  readonly epoch: number
  readonly self: SlotNode
  /** The nodes whose client addresses are known. */
  readonly nodes: readonly SlotNode[]
  readonly byPartition: readonly SlotNode[]
}

/**
 * Returns a node's Redis Cluster id, 40 hex digits. The id is stable, because a standalone node keeps its number when
 * it becomes a cluster.
 */
export const idOf = ({ number }: Pick<SlotNode, 'number'>): string => hash('sha1', `node ${number}`)

/**
 * Returns this node's current view of the slot map. If `isTls` is given, the map lists only TLS or only plaintext
 * addresses, for a client that can use only one kind.
 */
export function currentSlotMap(
  localMember: LocalMember | undefined,
  localAddresses: ClientAddresses,
  isTls?: boolean,
): SlotMap {
  const usable = (all: ClientAddresses) => (isTls === undefined ? all : portsFor(all, isTls))
  const addresses = usable(localAddresses) ?? localAddresses
  const topology = localMember?.node.topology
  if (topology !== undefined)
    return slotMapOf(topology, localMember!.node.member, addresses, localMember!.livingOthers, usable)
  const peers = localMember?.node.address ?? ''
  const self: SlotNode = { number: 1, addresses, peers, isAlive: true, slots: [[0, slotCount - 1]] }
  return { epoch: 0, self, nodes: [self], byPartition: new Array(localMember?.partitionCount ?? 1).fill(self) }
}

/**
 * Builds the slot map of a topology. A slot maps to its partition's leader or, if the leader is dead or has not
 * announced its addresses, to the first live node. That works because any node serves any key, and it is needed because
 * clients fail to start if a slot has no reachable node.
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
