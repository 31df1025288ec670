import type { NodeId } from '../port/identity.js'
import type { Topology } from '../port/topology.js'
import { type Address, addressFrom } from './address.js'
import { checkWhetherGivenUp, type GivenUpNodes } from './given-up-nodes.js'
import { HandshakeError } from './handshake.js'
import type { PeerTransport } from './peer-transport.js'

const wipeAdvice = 'start it with an empty data directory and --join'
const saveAdvice =
  'Its directory may have the only copy of some records, so first save those of buckets with "caskade export FILE --data-dir DIR", and the others as "caskade manual runbooks/damaged-member.md#load-saved-records" describes'

/** Error messages that say why a data directory has become unusable, and what to do. */
export const haltMessages = {
  supplanted: `another process has taken the place of this node: ${wipeAdvice}. ${saveAdvice}`,
  'old-copy':
    'the data directory of this node is an old copy, such as a restored snapshot: ' +
    'start the node again, and it fetches the writes that it has missed',
  'old-first':
    'the data directory of this node is an old copy, and the second node has newer records: give this node up there with "caskade node give-up"',
  removed: `the cluster has removed this node: ${wipeAdvice}. ${saveAdvice}`,
  givenUp: `the cluster has given up this node, and has continued without its data: ${wipeAdvice}. ${saveAdvice}`,
} as const

export interface RestartedMember {
  readonly id: NodeId
  /** The topology on the member's disk. */
  readonly topology: Topology | undefined
  /** See `storedRivalAddress`. */
  readonly rivalAddress: string | undefined
  readonly join: readonly Address[]
  readonly transport: PeerTransport
  readonly givenUp: GivenUpNodes
}

/**
 * Checks that a restarted member may serve.
 *
 * @throws RangeError if the member was removed or declared lost, or if another process is already running as this node.
 */
export async function checkRestart(member: RestartedMember): Promise<void> {
  await Promise.all([refuseCopy(member), refuseIfGivenUp(member)])
}

/**
 * Throws if the member was removed, or if this data directory is a copy whose original node still runs where it was
 * last known to.
 */
async function refuseCopy({ id, topology, rivalAddress, transport }: RestartedMember): Promise<void> {
  const { address, state } = topology?.members.findLast((each) => each.id === id) ?? {}
  if (state === 'removed') throw new RangeError(haltMessages.removed)
  await Promise.all([...new Set([address, rivalAddress])].map((each) => refuseOtherProcess(transport, each)))
}

async function refuseOtherProcess(transport: PeerTransport, address: string | undefined): Promise<void> {
  const last = address === undefined ? undefined : addressFrom(address)
  if (last === undefined) return
  try {
    await transport.identify(last)
  } catch (error) {
    if (error instanceof HandshakeError && error.verdict === 'other process')
      throw new RangeError(
        `another process already runs as this node, at ${address}. ` +
          `If this data directory is a copy of that node's, ${wipeAdvice}`,
      )
  }
}

/**
 * Asks the other members whether an operator has declared this node lost, and throws if so. Nodes that were declared
 * lost together could otherwise form a majority of their old cluster.
 */
async function refuseIfGivenUp({ id: self, topology, join, transport, givenUp }: RestartedMember): Promise<void> {
  const others = (topology?.members ?? [])
    .filter(({ id, state }) => id !== self && state !== 'removed' && !givenUp.has(id))
    .flatMap(({ address }) => addressFrom(address) ?? [])
  await checkWhetherGivenUp(transport, [...others, ...join])
  if (givenUp.has(self)) throw new RangeError(haltMessages.givenUp)
}
