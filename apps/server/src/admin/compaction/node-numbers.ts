import { RequestError } from '../../keyspace/request-error.js'
import type { Partitions } from '../../routing/strong/partitions.js'

/** Returns the number of this node. A standalone node has the number 1. */
export const ownNumber = (partitions: Partitions | undefined): number =>
  partitions?.node.topology === undefined ? 1 : partitions.node.member

/** Returns the numbers of all nodes, dead ones too. */
export const nodeNumbers = (partitions: Partitions | undefined): number[] =>
  partitions?.node.topology?.members.filter(({ state }) => state !== 'removed').map(({ number }) => number) ?? [1]

export function checkNodeNumber(partitions: Partitions | undefined, node: number): void {
  if (node !== ownNumber(partitions) && !nodeNumbers(partitions).includes(node))
    throw new RequestError('CASKADE_BAD_REQUEST', `there is no node ${node}`)
}
