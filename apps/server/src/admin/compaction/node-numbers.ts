import { RequestError } from '../../keyspace/request-error.js'
import type { LocalMember } from '../../routing/member/local-member.js'

/** Returns the number of this node. A standalone node has the number 1. */
export const ownNumber = (localMember: LocalMember | undefined): number =>
  localMember?.node.topology === undefined ? 1 : localMember.node.member

/** Returns the numbers of all nodes, dead ones too. */
export const nodeNumbers = (localMember: LocalMember | undefined): number[] =>
  localMember?.node.topology?.members.filter(({ state }) => state !== 'removed').map(({ number }) => number) ?? [1]

export function checkNodeNumber(localMember: LocalMember | undefined, node: number): void {
  if (node !== ownNumber(localMember) && !nodeNumbers(localMember).includes(node))
    throw new RequestError('CASKADE_BAD_REQUEST', `there is no node ${node}`)
}
